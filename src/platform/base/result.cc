#include "base/result.h"

#include "base/check.h"

#include <array>

namespace weir {

const char* errc_name(Errc code) {
    static constexpr std::array names{"invalid_argument", "not_found", "already_exists", "conflict",     "too_large",
                                      "overloaded",       "disk_full", "not_leader",     "recovering",   "building",
                                      "outcome_unknown",  "deadline",  "unauthorised",   "forbidden",    "unsupported",
                                      "corrupt",          "io_error",  "cancelled",      "shutting_down"};
    static_assert(names.size() == static_cast<std::size_t>(Errc::shutting_down) + 1);
    const auto index = static_cast<std::size_t>(code);
    return index < names.size() ? names[index] : "unknown";
}

Error error_of_parts(Errc code, std::initializer_list<TextPart> parts) {
    return {code, concat_parts(parts)};
}

Result<void>::Result(Error&& error) : error_(new Error(std::move(error))) {}
Result<void>::Result(const Error& error) : error_(new Error(error)) {}

const Error& Result<void>::error() const& {
    static const Error* const none = new Error;  // never destroyed: threads may outlive main()
    return error_ != nullptr ? *error_ : *none;
}

Error&& Result<void>::error() && {
    if (error_ != nullptr) return std::move(*error_);
    thread_local Error none;
    return std::move(none = {});
}

Error* Result<void>::copy() const {
    return new Error(*error_);
}

Error* Result<void>::take() noexcept {
    return new Error(std::move(*error_));  // NOLINT(bugprone-unhandled-exception-at-new): bad_alloc ends the process
}

void Result<void>::release(Error* error) noexcept {
    delete error;
}

void misread_result(const Status& status) {
    const std::string claim =
        status ? "a Result has failed" : "a Result has a value, and not: " + status.error().detail;
    check_failed(claim.c_str(), __FILE__, __LINE__);
}

}  // namespace weir
