// Result<T>: a value, or an Error the caller must look at.
//
// Why not exceptions: most failures happen inside C callbacks (libuv, SQLite, LMDB), which nothing may unwind. Why not
// std::expected: g++ 12 has it only under C++23. Names follow std::expected, so that a later move is a replacement.
#pragma once

#include "base/concat.h"

#include <cstdint>
#include <memory>
#include <string>
#include <type_traits>
#include <utility>

namespace weir {

// What the caller can do about it, not where it came from. Each door maps these outward in one switch without default.
enum class Errc : std::uint8_t {
    invalid_argument,  // the caller's fault; retrying cannot help
    not_found,         // no such stream, view, file, offset
    already_exists,    // the name is taken
    conflict,          // refused in the present state (something depends on it)
    too_large,         // over a ceiling of base/limits.h; split and retry
    overloaded,        // a bounded queue is full; nothing was accepted; retry later
    disk_full,         // no space left; nothing was accepted; retry when there is room
    not_leader,        // another node leads; nothing was accepted
    recovering,        // not everything committed before the start is applied yet; retry soon
    building,          // the view is being built; retry later
    timed_out,         // outcome UNKNOWN: never report it as failure, never retry it without dedup
    deadline,          // a read that changed nothing ran out of time
    unauthorised,      // no or a wrong key
    forbidden,         // the key's role, or the authoriser, does not allow it
    unsupported,       // understood, and not offered
    corrupt,           // a checksum or a format is wrong; needs an operator
    io,                // the kernel said no; see os_errno
    cancelled,         // the caller went away
    shutting_down,     // this node is leaving; nothing was accepted
};

// Stable lower-case name of a code, as logs and problem answers show it ("not_found").
const char* errc_name(Errc code);

// Why it failed, for code that must tell errors with the same Errc apart. base/reason.h has the values, so that a new
// one does not compile the whole program again.
enum class Reason : std::uint8_t;

struct [[nodiscard]] Error {
    Errc code = Errc::invalid_argument;
    std::string detail;          // for people: what was tried, on what, why it failed, what to do
    int os_errno = 0;            // errno, 0 where the kernel was not involved
    std::int64_t position = -1;  // byte offset in the text that was parsed (SQL), -1 where there is none
    Reason reason = {};          // Reason::none if the code says enough, or if an older node sent the error
    std::string subject = {};    // the name or the path that the reason is about; base/reason.h says which
};

[[gnu::cold]] Error error_of_parts(Errc code, std::initializer_list<TextPart> parts);

// make_error(Errc::too_large, "there are ", count, " views"): the detail is concat() of the parts.
[[gnu::always_inline]] inline Error make_error(Errc code, const auto&... parts) {
    return error_of_parts(code, {parts...});
}

template <class T>
class Result;

// The Error is on the heap, and all that touches it is in result.cc: thousands of places pass one on, and each would
// get its own copy of that code. What was moved from still has failed, with its code.
template <>
class [[nodiscard]] Result<void> {
  public:
    Result() = default;
    [[gnu::cold]] Result(Error&& error);       // NOLINT: reads as `return Error{...};`
    [[gnu::cold]] Result(const Error& error);  // NOLINT: likewise
    Result(const Result& other) : error_(other ? nullptr : other.copy()) {}
    Result(Result&& other) noexcept : error_(other ? nullptr : other.take()) {}
    Result& operator=(Result other) noexcept {
        std::swap(error_, other.error_);
        return *this;
    }
    ~Result() {
        if (error_ != nullptr) release(error_);
    }

    bool has_value() const noexcept { return error_ == nullptr; }
    explicit operator bool() const noexcept { return has_value(); }
    void value() const noexcept {}
    const Error& error() const&;  // without a failure: an Error that says nothing
    Error&& error() &&;

  private:
    [[gnu::cold]] Error* copy() const;
    [[gnu::cold]] Error* take() noexcept;
    [[gnu::cold]] static void release(Error* error) noexcept;

    Error* error_ = nullptr;
};

using Status = Result<void>;

[[noreturn, gnu::cold]] void misread_result(const Status& status);

template <class T>
class [[nodiscard]] Result {
  public:
    Result(T value) : value_(std::move(value)) {}         // NOLINT: reads as `return value;`
    Result(Error&& error) : status_(std::move(error)) {}  // NOLINT: reads as `return Error{...};`
    Result(const Error& error) : status_(error) {}        // NOLINT: likewise
    Result(const Result& other) requires std::is_copy_constructible_v<T> : status_(other.status_) {
        if (status_) std::construct_at(&value_, other.value_);
    }
    Result(Result&& other) noexcept : status_(std::move(other.status_)) {
        if (status_) std::construct_at(&value_, std::move(other.value_));
    }
    Result& operator=(Result other) noexcept {
        std::destroy_at(this);
        return *std::construct_at(this, std::move(other));
    }
    ~Result() {
        if (status_) value_.~T();
    }

    bool has_value() const noexcept { return status_.has_value(); }
    explicit operator bool() const noexcept { return has_value(); }

    // Precondition of value(): has_value(). Of error(): !has_value(). Broken: the process ends.
    T& value() & { return expect(true), value_; }
    const T& value() const& { return expect(true), value_; }
    T&& value() && { return expect(true), std::move(value_); }
    const Error& error() const& { return expect(false), status_.error(); }
    Error&& error() && { return expect(false), std::move(status_).error(); }

  private:
    void expect(bool a_value) const {
        if (has_value() != a_value) misread_result(status_);
    }

    Status status_;
    union {
        T value_;
    };
};

// `result`, but that the detail of its error begins with the parts: TRY(prefixed(read(path), path, ": ")).
template <class T>
Result<T> prefixed(Result<T> result, const auto&... parts) {
    if (result) return result;
    Error error = std::move(result).error();
    error.detail = concat(parts..., error.detail);
    return error;
}

}  // namespace weir

// auto value = TRY(parse(bytes));   yields the value, or returns the Error to our caller.
// TRY(file.sync());                 the same for a Status.
// The counter gives each use its own name, so that one TRY may stand inside another.
#define TRY(expression) WEIR_TRY_AS(expression, WEIR_TRY_JOIN(try_result_, __COUNTER__))
#define WEIR_TRY_JOIN(a, b) WEIR_TRY_JOIN2(a, b)
#define WEIR_TRY_JOIN2(a, b) a##b
#define WEIR_TRY_AS(expression, name)       \
    __extension__({                         \
        auto name = (expression);           \
        if (!name) [[unlikely]]             \
            return std::move(name).error(); \
        std::move(name).value();            \
    })
