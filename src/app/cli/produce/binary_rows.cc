#include "cli/produce/binary_rows.h"

#include "base/limits.h"
#include "connect/file_limits.h"
#include "parquet/json_rows.h"
#include "xlsx/sheet.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <optional>
#include <sys/stat.h>
#include <unistd.h>
#include <utility>

namespace weir::cli {

struct BinaryRows::State {
    std::uint64_t size = 0, unpacked_bytes = 0;
    std::optional<parquet::JsonRows> rows;
    std::optional<xlsx::Sheet> sheet;

    // A few bytes of either format can stand for any number of rows.
    static constexpr std::uint64_t any_file_bytes_max = 1024 * limits::mib, growth_max = 1000;
    std::uint64_t unpacked_bytes_max() const {
        return std::max<std::uint64_t>(connect::file_limit(any_file_bytes_max), growth_max * size);
    }

    Status open(xlsx::File file, EventFormat format, const std::string& name) {
        size = file.size;
        if (format == EventFormat::parquet) {
            rows.emplace(TRY(parquet::JsonRows::open({file.size, std::move(file.read_at)})));
            return {};
        }
        Result<xlsx::Sheet> opened = xlsx::Sheet::open(std::move(file), name, unpacked_bytes_max());
        if (!opened) return Error{Errc::corrupt, opened.error().detail};
        sheet.emplace(std::move(opened).value());
        return {};
    }
};

BinaryRows::BinaryRows(std::unique_ptr<State> state) : state_(std::move(state)) {}
BinaryRows::BinaryRows(BinaryRows&&) noexcept = default;
BinaryRows::~BinaryRows() = default;

Result<BinaryRows> BinaryRows::of_file(int descriptor, EventFormat format, const std::string& sheet) {
    struct stat facts {};
    if (::fstat(descriptor, &facts) != 0 || !S_ISREG(facts.st_mode))
        return Error{Errc::corrupt, "Parquet and .xlsx cannot be read from a pipe; save it as a file, and name that"};
    const auto read_at = [descriptor](std::uint64_t offset, std::span<char> out) -> Result<std::size_t> {
        const ssize_t got = ::pread(descriptor, out.data(), out.size(), static_cast<off_t>(offset));
        if (got < 0) return Error{Errc::io, std::strerror(errno), errno};
        return static_cast<std::size_t>(got);
    };
    auto state = std::make_unique<State>();
    TRY(state->open({static_cast<std::uint64_t>(facts.st_size), read_at}, format, sheet));
    return BinaryRows(std::move(state));
}

Result<BinaryRows> BinaryRows::of_bytes(std::string_view bytes, EventFormat format, const std::string& sheet) {
    const auto read_at = [bytes](std::uint64_t offset, std::span<char> out) -> Result<std::size_t> {
        return bytes.copy(out.data(), out.size(), std::min<std::size_t>(offset, bytes.size()));
    };
    auto state = std::make_unique<State>();
    TRY(state->open({bytes.size(), read_at}, format, sheet));
    return BinaryRows(std::move(state));
}

Result<std::string> BinaryRows::next() {
    State& s = *state_;
    std::string text = TRY(s.rows ? s.rows->next() : s.sheet ? s.sheet->next() : std::string());
    s.unpacked_bytes += text.size();
    if (s.unpacked_bytes <= s.unpacked_bytes_max()) return text;
    return Error{Errc::corrupt, "it unpacks to more than 1 GiB and 1,000 times its size; convert it to NDJSON or CSV"};
}

std::int64_t BinaryRows::bytes_read() const {
    const double share = state_->rows ? state_->rows->progress() : state_->sheet ? state_->sheet->progress() : 0;
    return static_cast<std::int64_t>(share * static_cast<double>(state_->size));
}

std::string BinaryRows::types() const {
    return state_->rows ? state_->rows->types() : std::string();
}

std::vector<std::string> BinaryRows::sheets() const {
    if (!state_->sheet) return {};
    std::vector<std::string> names = state_->sheet->all_names();
    const auto read = std::ranges::find(names, state_->sheet->name());
    std::rotate(names.begin(), read, read + 1);
    return names;
}

std::vector<std::string> BinaryRows::notes() const {
    return state_->rows ? state_->rows->notes() : state_->sheet ? state_->sheet->notes() : std::vector<std::string>();
}

}  // namespace weir::cli
