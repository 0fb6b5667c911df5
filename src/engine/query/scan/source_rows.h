// The rows that one scan has computed for another, as blocks of vectors in memory or in the spill file. Private to
// query/.
//
// Owner: the worker's main thread. Any thread may call the const functions while nothing is added.
#pragma once

#include "base/result.h"
#include "query/pushed_table.h"
#include "query/scan/vector.h"
#include "store/spill.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <map>
#include <memory>
#include <optional>
#include <set>
#include <span>
#include <string>
#include <vector>

namespace weir::query {

// The memory and the threads that the sources of one scan share.
struct SourceBudget {
    explicit SourceBudget(PushedContext given);

    // How many tasks can run at once, if each works on so many bytes of rows.
    std::size_t width(std::size_t task_bytes) const;
    // Calls `work` with each number below `tasks` on any thread, and then `keep` on this one, in order.
    Status for_each(std::size_t tasks, std::size_t task_bytes, const std::function<Status(std::size_t)>& work,
                    const std::function<Status(std::size_t)>& keep) const;

    const PushedContext context;
    const std::size_t block_bytes;  // that the rows of a block should have, by sizes_of_rows()
    std::size_t free_bytes;         // for pieces in memory
};

// Byte strings that stay in memory while the budget lasts, and go to the spill file after that.
class PieceStore {
  public:
    explicit PieceStore(std::shared_ptr<SourceBudget> budget) : budget_(std::move(budget)) {}
    ~PieceStore();

    Result<std::size_t> add(std::string bytes);  // its number. Errors: unsupported (there is no room)
    Status read(std::size_t piece, std::size_t offset, std::span<char> bytes) const;
    std::size_t size_of(std::size_t piece) const { return pieces_[piece].size; }
    void release(std::size_t piece);  // its memory. It is not read again

  private:
    struct Piece {
        std::string bytes;  // empty if they are in the file
        std::uint64_t offset = 0;
        std::size_t size = 0;
    };
    std::shared_ptr<SourceBudget> budget_;
    std::vector<Piece> pieces_;
    std::optional<store::SpillFile> file_;
};

struct PackedBlock {
    std::size_t rows = 0, row_bytes = 0;
    std::map<std::size_t, std::string> columns = {};  // from pack_vector(), by their numbers
};
std::string pack_vector(const Vector& values);
// Returns about how many bytes each of `rows` would take without dictionaries.
std::vector<std::size_t> sizes_of_rows(const std::vector<const Vector*>& columns, const Selection& rows);

class SourceRows {
  public:
    explicit SourceRows(std::shared_ptr<SourceBudget> budget) : pieces_(std::move(budget)) {}

    // Errors of both: as PieceStore::add().
    Status add(PackedBlock block);  // which has rows
    Status set(std::size_t block, std::size_t column, std::string packed);
    void release(std::size_t block);

    std::size_t blocks() const { return columns_.size(); }
    std::size_t rows() const { return starts_.back(); }
    std::size_t start_of(std::size_t block) const { return starts_[block]; }  // up to blocks()
    std::size_t block_of(std::size_t row) const;
    std::size_t row_bytes() const { return row_bytes_; }
    std::size_t largest_bytes() const { return largest_bytes_; }  // of a block's rows
    bool has_reals(std::size_t column) const { return with_reals_.contains(column); }
    Result<Vector> read(std::size_t block, std::size_t column) const;

    std::vector<std::size_t> outputs;  // the column of each

  private:
    PieceStore pieces_;
    std::vector<std::size_t> starts_ = {0};
    std::vector<std::map<std::size_t, std::size_t>> columns_;  // by block: their pieces
    std::set<std::size_t> with_reals_;
    std::size_t row_bytes_ = 0, largest_bytes_ = 0;
};

// Makes a vector row by row. Most equal values share an entry, which makes later terms and grouping cheap.
class VectorBuilder {
  public:
    explicit VectorBuilder(std::size_t rows) : recent_(std::bit_ceil(std::min<std::size_t>(rows, 8'192))) {
        out_.codes.reserve(rows);
    }
    void add_integer(std::int64_t number) {
        if (out_.type != store::ValueType::integer || !out_.types.empty()) return add_other(store::Value::of(number));
        Code& known = slot_of(static_cast<std::uint64_t>(number));
        if (known == 0 || out_.entries[known] != number) known = out_.append_number(number);
        out_.codes.push_back(known);
    }
    void add(const store::Value& value) {
        return value.type == store::ValueType::integer ? add_integer(value.integer) : add_other(value);
    }
    void repeat() { out_.codes.push_back(out_.codes.back()); }  // the value of the row before
    const Vector& vector() const { return out_; }
    Vector take() { return std::move(out_); }  // nothing may be added afterwards

  private:
    Code& slot_of(std::uint64_t bits) { return recent_[bits * 0x9e3779b97f4a7c15 >> 51 & (recent_.size() - 1)]; }
    void add_other(const store::Value& value);

    Vector out_;
    std::vector<Code> recent_;
};

}  // namespace weir::query
