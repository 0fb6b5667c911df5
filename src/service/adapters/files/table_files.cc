#include "adapters/files/table_files.h"

#include "adapters/files/descriptor.h"
#include "base/wire.h"
#include "parquet/writer.h"

#include <algorithm>
#include <bit>
#include <cstring>
#include <map>
#include <utility>

namespace weir::adapters {
namespace {

constexpr std::size_t merged_files_max = 256;
constexpr std::int64_t merged_bytes_max = 48 << 20, small_file_bytes = merged_bytes_max / 2, tiny_file_bytes = 1 << 20;

Status read_fields(parquet::Source source, const std::vector<parquet::Field>& fields, const OnPlainRow& on_row) {
    source.rows_max = SIZE_MAX;
    const parquet::Footer footer = TRY(parquet::read_footer(source));
    using parquet::Physical;
    std::vector<std::size_t> columns;
    std::map<std::size_t, lei64> promoted;  // by field: the file has an int or a float, which was widened since
    for (const parquet::Field& field : fields) {
        const auto at = std::ranges::find(footer.columns, field.id, &parquet::Footer::Column::id);
        const Physical type = parquet::physical_of(field.type), stored = at == footer.columns.end() ? type : at->type;
        if ((stored == Physical::int32 && type == Physical::int64) ||
            (stored == Physical::real32 && type == Physical::real))
            promoted.emplace(columns.size(), lei64(0));
        else if (stored != type)
            return make_error(Errc::corrupt, "the column ", field.name, " has another type");
        columns.push_back(static_cast<std::size_t>(at - footer.columns.begin()));
    }
    // Another program's file may have nested columns, which cannot be read. So a file that has none of the
    // fields only gives a row of NULLs for each of its rows.
    if (std::ranges::count(columns, footer.columns.size()) == std::ssize(columns)) {
        const std::vector<parquet::PlainValue> nulls(fields.size());
        for (const parquet::Footer::RowGroup& group : footer.row_groups)
            for (std::size_t left = group.rows; left > 0; left--)
                TRY(on_row(nulls));
        return {};
    }
    std::vector<parquet::PlainValue> row(fields.size());
    // An older file may have a decimal with fewer digits, and so with fewer bytes.
    std::vector<std::string> decimals(fields.size());
    for (std::size_t c = 0; c < fields.size(); c++)
        if (fields[c].type == parquet::Type::decimal) decimals[c] = parquet::decimal_bytes(fields[c], "0").value_or("");
    return parquet::read_rows(source, footer, [&](std::span<const parquet::PlainValue> values) {
        for (std::size_t c = 0; c < row.size(); c++) {
            row[c] = columns[c] < values.size() ? values[columns[c]] : std::nullopt;
            const std::string_view stored = row[c].value_or("");
            if (stored.empty() || stored.size() >= decimals[c].size()) continue;
            const char sign = (stored.front() & 0x80) != 0 ? '\xff' : '\0';
            row[c] = decimals[c].assign(decimals[c].size() - stored.size(), sign).append(stored);
        }
        for (auto& [c, wide] : promoted) {
            if (!row[c]) continue;
            const std::int32_t narrow = WireReader(row[c].value_or("")).i32();
            const bool is_real = fields[c].type == parquet::Type::real;
            wide = lei64(is_real ? std::bit_cast<std::int64_t>(double{std::bit_cast<float>(narrow)}) : narrow);
            row[c] = bytes_of(wide);
        }
        return on_row(row);
    });
}

}  // namespace

Status read_data_file(std::string_view bytes, const std::vector<parquet::Field>& fields, const OnPlainRow& on_row) {
    const auto read_at = [bytes](std::uint64_t offset, std::span<char> out) -> Result<std::size_t> {
        return bytes.copy(out.data(), out.size(), std::min<std::size_t>(offset, bytes.size()));
    };
    return read_fields({bytes.size(), read_at}, fields, on_row);
}

Status read_data_file(FileStore& store, const StoredFile& file, const std::string& scratch_dir,
                      const std::vector<parquet::Field>& fields, const OnPlainRow& on_row) {
    const Descriptor opened(TRY(store.open(file, scratch_dir)));
    const auto read_at = [&](std::uint64_t offset, std::span<char> out) -> Result<std::size_t> {
        const ssize_t got = ::pread(opened.get(), out.data(), out.size(), static_cast<off_t>(offset));
        if (got < 0) return Error{Errc::io, std::strerror(errno)};
        return static_cast<std::size_t>(got);
    };
    const auto size = static_cast<std::uint64_t>(TRY(describe_open_file(opened.get(), file.path)).bytes);
    const Status read = read_fields({size, read_at}, fields, on_row);
    return read ? read : make_error(Errc::io, store.uri(file.path), ": ", read.error().detail);
}

std::int64_t cut_to_one_commit(std::vector<OwnFile>& files) {
    std::int64_t bytes = 0;
    std::size_t count = 0;
    while (count < std::min(files.size(), merged_files_max) &&
           (count == 0 || bytes + files[count].size <= merged_bytes_max))
        bytes += files[count++].size;
    files.resize(count);
    return bytes;
}

std::vector<OwnFile> choose_small_files(std::vector<OwnFile> files, std::int32_t today) {
    std::ranges::stable_sort(files, {}, &OwnFile::size);
    const Partition unfinished{std::int64_t{today}};
    std::map<Partition, std::vector<OwnFile>> days;
    for (OwnFile& file : files)
        if (file.partition < unfinished && file.size < small_file_bytes)
            days[file.partition].push_back(std::move(file));
    std::vector<OwnFile> chosen;
    std::int64_t chosen_bytes = 0;
    for (auto& [day, small] : days) {
        // A few late rows are no reason to write a large file again.
        std::int64_t bytes = cut_to_one_commit(small);
        for (; !small.empty() && small.back().size > std::max(tiny_file_bytes, 4 * (bytes - small.back().size));
             small.pop_back())
            bytes -= small.back().size;
        if (small.size() < 2) continue;
        if ((chosen_bytes += bytes) > merged_bytes_max || chosen.size() + small.size() > merged_files_max) break;
        chosen.insert(chosen.end(), small.begin(), small.end());
    }
    return chosen;
}

}  // namespace weir::adapters
