#include "query/scan/source_rows.h"

#include "base/limits.h"
#include "query/scan/partial_groups.h"

#include <algorithm>
#include <utility>

namespace weir::query {
namespace {

constexpr std::size_t source_block_bytes_min = 256, source_block_bytes_max = limits::mib;

// The header of a packed Vector. It has the lengths of the arrays, which follow in this order.
struct PackedVector {
    std::size_t codes = 0, entries = 0, bytes = 0, types = 0;
    std::uint32_t type = 0, has_reals = 0;
};

}  // namespace

SourceBudget::SourceBudget(PushedContext given)
    : context(std::move(given)),
      block_bytes(std::clamp(context.group_bytes_max / 32, source_block_bytes_min, source_block_bytes_max)),
      free_bytes(context.spill != nullptr ? context.group_bytes_max / 2 : context.block_bytes_max) {}

// A task holds its rows in up to four forms. With two tasks for each thread, few threads wait for the slowest.
std::size_t SourceBudget::width(std::size_t task_bytes) const {
    const std::size_t others = context.threads == nullptr ? 0 : context.threads->count();
    return std::clamp<std::size_t>(context.block_bytes_max / (4 * task_bytes + 1), 1, others == 0 ? 1 : 2 * others + 2);
}

Status SourceBudget::for_each(std::size_t tasks, std::size_t task_bytes, const std::function<Status(std::size_t)>& work,
                              const std::function<Status(std::size_t)>& keep) const {
    const std::size_t step = width(task_bytes);
    for (std::size_t first = 0; first < tasks; first += step) {
        TRY(context.reader->may_go_on());
        const std::size_t count = std::min(step, tasks - first);
        TRY(context.in_parallel(count, [&](std::size_t i) { return work(first + i); }));
        for (std::size_t i = 0; i < count; ++i)
            TRY(keep(first + i));
    }
    return {};
}

PieceStore::~PieceStore() {
    for (const Piece& piece : pieces_)
        budget_->free_bytes += piece.bytes.size();
}

// If there is no room, `unsupported` makes the query fall back to SQLite, which needs less or reports the limit.
Result<std::size_t> PieceStore::add(std::string bytes) {
    const std::size_t size = bytes.size();
    if (size <= budget_->free_bytes) {
        budget_->free_bytes -= size;
        pieces_.push_back({std::move(bytes), 0, size});
        return pieces_.size() - 1;
    }
    if (budget_->context.spill == nullptr) return Error{Errc::unsupported, "the rows of a window do not fit in memory"};
    if (!file_) file_.emplace(*budget_->context.spill);
    pieces_.push_back({{}, file_->size(), size});
    Status written = file_->write(file_->size(), bytes);
    if (!written && written.error().code == Errc::too_large) return Error{Errc::unsupported, written.error().detail};
    TRY(std::move(written));
    return pieces_.size() - 1;
}

Status PieceStore::read(std::size_t piece, std::size_t offset, std::span<char> bytes) const {
    const Piece& wanted = pieces_[piece];
    if (bytes.empty()) return {};
    if (wanted.bytes.empty() && file_) return file_->read(wanted.offset + offset, bytes);
    wanted.bytes.copy(bytes.data(), bytes.size(), offset);
    return {};
}

void PieceStore::release(std::size_t piece) {
    budget_->free_bytes += std::exchange(pieces_[piece].bytes, {}).size();
}

std::string pack_vector(const Vector& values) {
    std::string out;
    out.reserve(sizeof(PackedVector) + values.memory_bytes() + values.types.size());
    const bool has_reals =
        values.type == store::ValueType::real || std::ranges::count(values.types, store::ValueType::real) > 0;
    append_record(out, PackedVector{values.codes.size(), values.entries.size(), values.bytes.size(),
                                    values.types.size(), static_cast<std::uint32_t>(values.type), has_reals});
    const auto append = [&out](const auto& array) {
        if (!array.empty()) out.append(reinterpret_cast<const char*>(array.data()), std::span(array).size_bytes());
    };
    append(values.codes);
    append(values.entries);
    append(values.bytes);
    append(values.types);
    return out;
}

Result<Vector> SourceRows::read(std::size_t block, std::size_t column) const {
    const std::size_t piece = columns_[block].at(column);
    PackedVector head;
    TRY(pieces_.read(piece, 0, {reinterpret_cast<char*>(&head), sizeof head}));
    std::size_t offset = sizeof head;
    const auto fill = [&](auto& array, std::size_t count) {
        array.resize(count);
        const std::size_t bytes = std::span(array).size_bytes();
        return pieces_.read(piece, std::exchange(offset, offset + bytes),
                            {reinterpret_cast<char*>(array.data()), bytes});
    };
    Vector out;
    out.type = static_cast<store::ValueType>(head.type);
    TRY(fill(out.codes, head.codes));
    TRY(fill(out.entries, head.entries));
    TRY(fill(out.bytes, head.bytes));
    TRY(fill(out.types, head.types));
    return out;
}

std::vector<std::size_t> sizes_of_rows(const std::vector<const Vector*>& columns, const Selection& rows) {
    std::vector<std::size_t> sizes(rows.size(), (columns.size() + 1) * sizeof(std::int64_t));
    for (const Vector* column : columns) {
        if (column->bytes.empty()) continue;
        const bool is_mixed = !column->types.empty();
        for (std::size_t i = 0; i < rows.size(); ++i)
            sizes[i] += (is_mixed ? column->at(rows[i]).text : column->text(column->codes[rows[i]])).size();
    }
    return sizes;
}

Status SourceRows::add(PackedBlock block) {
    starts_.push_back(rows() + block.rows);
    columns_.emplace_back();
    row_bytes_ += block.row_bytes;
    largest_bytes_ = std::max(largest_bytes_, block.row_bytes);
    for (auto& packed : block.columns)
        TRY(set(blocks() - 1, packed.first, std::move(packed.second)));
    return {};
}

Status SourceRows::set(std::size_t block, std::size_t column, std::string packed) {
    if (const auto old = columns_[block].find(column); old != columns_[block].end()) pieces_.release(old->second);
    if (std::string_view head = packed; take_record<PackedVector>(head).has_reals != 0) with_reals_.insert(column);
    columns_[block][column] = TRY(pieces_.add(std::move(packed)));
    return {};
}

void SourceRows::release(std::size_t block) {
    for (const auto& [column, piece] : std::exchange(columns_[block], {}))
        pieces_.release(piece);
}

std::size_t SourceRows::block_of(std::size_t row) const {
    return static_cast<std::size_t>(std::ranges::upper_bound(starts_, row) - starts_.begin()) - 1;
}

void VectorBuilder::add_other(const store::Value& value) {
    if (value.type == store::ValueType::null) return out_.codes.push_back(0);
    const std::int64_t bits = value.integer | std::bit_cast<std::int64_t>(value.real);
    Code& known =
        slot_of(value.is_number() ? static_cast<std::uint64_t>(bits) : std::hash<std::string_view>()(value.text));
    const bool is_same = known != 0 && (out_.types.empty() ? out_.type : out_.types[known]) == value.type &&
                         (value.is_number() ? out_.entries[known] == bits : out_.text(known) == value.text);
    if (!is_same) known = out_.append(value);
    out_.codes.push_back(known);
}

}  // namespace weir::query
