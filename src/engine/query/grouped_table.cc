#include "query/grouped_table.h"

#include "base/check.h"
#include "base/limits.h"
#include "query/row_source.h"
#include "store/exact_sum.h"
#include "store/functions.h"

#include <algorithm>
#include <cstring>
#include <unordered_map>
#include <utility>

namespace weir::query {
namespace {

using store::Value;
using store::ValueType;
using Kind = sql::GroupedColumn::Kind;

constexpr std::size_t groups_max = 65'536;
constexpr std::size_t group_bytes_max = 16 * limits::mib;  // of all groups, without their texts
constexpr std::size_t text_bytes_max = 8 * limits::mib;
constexpr std::uint32_t rows_between_looks = 4'096;  // about 1 ms

// A column of the groups: where its values come from.
struct Part {
    Kind kind = Kind::value;
    int column = -1;  // of the rows
    bool is_real_sum = false;
    std::int64_t size_ms = 0;
    store::Comparison comparison = store::Comparison::eq;
    std::size_t place = 0;  // among the keys, the sums or the conditions; of a sum of REALs among these
};

struct Parts {
    std::vector<Part> all;  // by the column of the groups
    std::vector<Part> keys, sums, real_sums, conditions;
};

// By SQLite's order: numbers, then text, then blobs. Neither is NULL.
int order_of(const Value& a, const Value& b) {
    const auto rank = [](const Value& v) { return v.type == ValueType::text ? 1 : v.type == ValueType::blob ? 2 : 0; };
    if (rank(a) != rank(b)) return rank(a) < rank(b) ? -1 : 1;
    if (rank(a) > 0) return a.text.compare(b.text);
    if (a.type == ValueType::integer && b.type == ValueType::integer)
        return a.integer < b.integer ? -1 : a.integer > b.integer ? 1 : 0;
    // Has the 64 bits of both; a double has 53.
    const auto wide = [](const Value& v) {
        return v.type == ValueType::integer ? static_cast<long double>(v.integer) : static_cast<long double>(v.real);
    };
    return wide(a) < wide(b) ? -1 : wide(a) > wide(b) ? 1 : 0;
}

bool compares(store::Comparison comparison, int order) {
    switch (comparison) {
        case store::Comparison::eq:
            return order == 0;
        case store::Comparison::gt:
            return order > 0;
        case store::Comparison::ge:
            return order >= 0;
        case store::Comparison::lt:
            return order < 0;
        case store::Comparison::le:
            return order <= 0;
        case store::Comparison::one_of:
            break;
    }
    return false;
}

Value bucket_of(const Value& time, std::int64_t size_ms) {
    if (time.type != ValueType::integer) return Value::null();
    const auto start = store::bucket_start(time.integer, size_ms);
    return start ? Value::of(*start) : Value::null();
}

// What one column of a group adds up to.
struct Sum {
    std::int64_t integer = 0;
    double real = 0;
    ValueType type = ValueType::null;  // of the sum

    void add(Kind kind, const Value& value) {
        if (kind == Kind::rows) {
            type = ValueType::integer;
            ++integer;
            return;
        }
        const bool is_null = value.type == ValueType::null;
        if (kind == Kind::count) {
            type = ValueType::integer;
            integer += is_null ? 0 : 1;
            return;
        }
        if (is_null) return;
        const bool is_first = type == ValueType::null;
        type = value.type;  // a column's numbers are all of one type
        if (kind == Kind::sum) {
            integer += value.integer;
        } else if (is_first || (kind == Kind::least ? order_of(value, shown()) < 0 : order_of(value, shown()) > 0)) {
            integer = value.integer;
            real = value.real;
        }
    }
    bool overflows(const Value& value) const {
        std::int64_t sum = 0;
        return __builtin_add_overflow(integer, value.integer, &sum);
    }
    Value shown() const {
        if (type == ValueType::null) return Value::null();
        return type == ValueType::integer ? Value::of(integer) : Value::of(real);
    }
};

// The same of REALs, which SQLite then adds up without rounding, too.
struct RealSum {
    store::ExactSum sum;
    bool is_empty = true;
};

class GroupedScan final : public store::Scan {
  public:
    GroupedScan(std::shared_ptr<const Parts> parts, std::unique_ptr<store::Scan> rows,
                std::vector<OwnedValue> arguments, record::FingerprintKey key, std::function<Status()> go_on)
        : parts_(std::move(parts)),
          rows_(std::move(rows)),
          arguments_(std::move(arguments)),
          key_(key),
          go_on_(std::move(go_on)),
          values_(parts_->sums.size()) {
        for (const OwnedValue& argument : arguments_)
            borrowed_.push_back(borrow(argument));
        const std::size_t bytes = 1 + parts_->keys.size() * sizeof(Key) + parts_->sums.size() * sizeof(Sum) +
                                  parts_->real_sums.size() * sizeof(RealSum);
        most_ = std::clamp<std::size_t>(group_bytes_max / bytes, 1, groups_max);
    }

    Result<bool> next() override {
        if (++at_ < groups_) return true;
        if (is_over_) return false;
        TRY(read());
        return groups_ > 0;
    }

    Value column(int index) override {
        const Part& part = parts_->all[static_cast<std::size_t>(index)];
        if (part.kind == Kind::condition) return borrowed_[part.place];
        if (part.is_real_sum) {
            const RealSum& sum = real_sums_[at_ * parts_->real_sums.size() + part.place];
            if (sum.is_empty) return Value::null();
            encoded_ = sum.sum.encode();
            return Value::of_blob(encoded_);
        }
        if (part.kind != Kind::value && part.kind != Kind::bucket)
            return sums_[at_ * parts_->sums.size() + part.place].shown();
        const Key& key = keys_[at_ * parts_->keys.size() + part.place];
        Value value{key.type, key.integer, key.real, {}};
        if (key.type == ValueType::text || key.type == ValueType::blob)
            value.text = std::string_view(texts_).substr(key.begin, key.size);
        return value;
    }

    std::int64_t row_id() override { return given_ + static_cast<std::int64_t>(at_); }

  private:
    struct Key {
        ValueType type = ValueType::null;
        std::int64_t integer = 0;
        double real = 0;
        std::size_t begin = 0, size = 0;  // in texts_
    };
    struct LowHalf {
        std::size_t operator()(const record::Fingerprint& f) const { return f.lo; }
    };

    using Known = std::unordered_map<record::Fingerprint, std::size_t, LowHalf>;

    // The next groups, as many as may be at once.
    Status read() {
        given_ += static_cast<std::int64_t>(groups_);
        at_ = groups_ = 0;
        sums_.clear();
        real_sums_.clear();
        keys_.clear();
        texts_.clear();
        known_.clear();
        std::size_t rows = 0;
        while (groups_ < most_ && texts_.size() < text_bytes_max) {
            if (!std::exchange(waits_, false)) {
                if (++looked_ % rows_between_looks == 0) TRY(go_on_());
                if (!TRY(rows_->next())) {
                    is_over_ = true;
                    return {};
                }
                if (!is_wanted()) continue;
            }
            const std::size_t group = group_of_row();
            if (!add_row(group)) {
                waits_ = true;
                return {};
            }
            ++rows;
        }
        // Looking each up would be in vain.
        if (rows < 2 * groups_) {
            most_ = 1;
            Known().swap(known_);  // its buckets were for thousands, and each call would clear them
        }
        return {};
    }

    bool is_wanted() {
        return std::ranges::all_of(parts_->conditions, [this](const Part& part) {
            const Value value = rows_->column(part.column);
            return value.type != ValueType::null && compares(part.comparison, order_of(value, borrowed_[part.place]));
        });
    }

    std::size_t group_of_row() {
        if (parts_->keys.empty()) return groups_ == 0 ? add_group() : 0;
        row_keys_.clear();
        for (const Part& part : parts_->keys) {
            const Value value = rows_->column(part.column);
            row_keys_.push_back(part.kind == Kind::bucket ? bucket_of(value, part.size_ms) : value);
        }
        if (most_ == 1) return add_group();
        bytes_.clear();
        for (const Value& value : row_keys_) {
            const std::uint64_t size = value.text.size();
            char fixed[2 + sizeof value.integer + sizeof size] = {static_cast<char>(value.type)};
            std::memcpy(fixed + 1,
                        value.type == ValueType::real ? static_cast<const void*>(&value.real) : &value.integer,
                        sizeof value.integer);
            std::memcpy(fixed + 1 + sizeof value.integer, &size, sizeof size);
            bytes_.append(fixed, sizeof fixed);
            bytes_.append(value.text);
        }
        const auto [known, is_new] = known_.try_emplace(record::fingerprint(key_, bytes_), groups_);
        return is_new ? add_group() : known->second;
    }

    std::size_t add_group() {
        for (const Value& value : row_keys_) {
            keys_.push_back({value.type, value.integer, value.real, texts_.size(), value.text.size()});
            texts_.append(value.text);
        }
        sums_.resize(sums_.size() + parts_->sums.size());
        real_sums_.resize(real_sums_.size() + parts_->real_sums.size());
        return groups_++;
    }

    // False: nothing was added, for a sum would leave its range. A new group has room.
    bool add_row(std::size_t group) {
        const std::size_t count = parts_->sums.size();
        Sum* sums = sums_.data() + group * count;
        for (std::size_t i = 0; i < count; ++i) {
            const Part& part = parts_->sums[i];
            if (part.column < 0) continue;
            values_[i] = rows_->column(part.column);
            if (part.kind == Kind::sum && sums[i].overflows(values_[i])) return false;
        }
        for (std::size_t i = 0; i < count; ++i)
            sums[i].add(parts_->sums[i].kind, values_[i]);
        RealSum* real_sums = real_sums_.data() + group * parts_->real_sums.size();
        for (const Part& part : parts_->real_sums) {
            const Value value = rows_->column(part.column);
            if (value.type == ValueType::null) continue;
            real_sums[part.place].sum.add(value.real);
            real_sums[part.place].is_empty = false;
        }
        return true;
    }

    std::shared_ptr<const Parts> parts_;
    std::unique_ptr<store::Scan> rows_;
    std::vector<OwnedValue> arguments_;
    std::vector<Value> borrowed_;  // from arguments_
    record::FingerprintKey key_;
    std::function<Status()> go_on_;

    std::size_t most_ = groups_max;
    std::uint32_t looked_ = 0;
    bool waits_ = false;  // the present row was not added
    bool is_over_ = false;
    std::int64_t given_ = 0;  // groups before these

    std::size_t groups_ = 0, at_ = 0;
    std::vector<Sum> sums_;  // of each group, one after the other; the next two likewise
    std::vector<RealSum> real_sums_;
    std::vector<Key> keys_;
    std::string texts_;
    std::string encoded_;  // the last column that was asked for, where it is a sum of REALs
    Known known_;
    // Of the present row.
    std::vector<Value> row_keys_, values_;
    std::string bytes_;
};

class GroupedTable final : public store::TableSource {
  public:
    GroupedTable(std::shared_ptr<store::TableSource> rows, const std::vector<sql::GroupedColumn>& grouped,
                 record::FingerprintKey key, std::function<Status()> go_on)
        : rows_(std::move(rows)), key_(key), go_on_(std::move(go_on)) {
        auto parts = std::make_shared<Parts>();
        for (const sql::GroupedColumn& column : grouped) {
            Part part{.kind = column.kind, .size_ms = column.size_ms, .comparison = comparison_of(column.comparison)};
            const auto& all = rows_->columns();
            const auto of = std::ranges::find(all, column.column, &store::SourceColumn::name);
            CHECK(column.kind == Kind::rows || of != all.end());
            if (of != all.end()) part.column = static_cast<int>(of - all.begin());
            part.is_real_sum = column.kind == Kind::sum && of->sql_type == "REAL";
            std::vector<Part>& like = column.kind == Kind::value || column.kind == Kind::bucket ? parts->keys
                                      : column.kind == Kind::condition                          ? parts->conditions
                                      : part.is_real_sum                                        ? parts->real_sums
                                                                                                : parts->sums;
            part.place = like.size();
            like.push_back(part);
            parts->all.push_back(part);
            // As an expression has none, only what is a column of the rows has a type.
            columns_.push_back({column.name, column.kind == Kind::value ? of->sql_type : "", column.kind != Kind::value,
                                column.kind == Kind::condition});
        }
        used_.resize(rows_->columns().size());
        for (const Part& part : parts->all) {
            if (part.column >= 0) used_[static_cast<std::size_t>(part.column)] = true;
        }
        parts_ = std::move(parts);
    }

    const std::vector<store::SourceColumn>& columns() const override { return columns_; }
    bool can_prune(int, store::Comparison) const override { return false; }
    std::int64_t estimated_rows() const override { return rows_->estimated_rows(); }

    Result<std::unique_ptr<store::Scan>> open_scan(const std::vector<bool>&,
                                                   const std::vector<store::Constraint>& constraints) override {
        std::vector<OwnedValue> arguments = arguments_of(constraints);
        std::unique_ptr<store::Scan> rows = TRY(rows_->open_scan(used_, handed_down(arguments)));
        return std::unique_ptr<store::Scan>(
            std::make_unique<GroupedScan>(parts_, std::move(rows), std::move(arguments), key_, go_on_));
    }

    std::string describe(const std::vector<bool>&, const std::vector<store::Constraint>& constraints) const override {
        const std::string words = rows_->describe(used_, handed_down(arguments_of(constraints)));
        const bool only_counts =
            std::ranges::all_of(parts_->all, [](const Part& part) { return part.kind == Kind::rows; });
        return words.empty() || only_counts ? words : words + "; groups them as it reads";
    }

  private:
    std::vector<OwnedValue> arguments_of(const std::vector<store::Constraint>& constraints) const {
        std::vector<OwnedValue> arguments(parts_->conditions.size());
        for (const store::Constraint& constraint : constraints)
            arguments[parts_->all[static_cast<std::size_t>(constraint.column)].place] = own(constraint.value);
        return arguments;
    }

    static store::Comparison comparison_of(std::string_view text) {
        if (text == "<") return store::Comparison::lt;
        if (text == "<=") return store::Comparison::le;
        if (text == ">") return store::Comparison::gt;
        return text == ">=" ? store::Comparison::ge : store::Comparison::eq;
    }

    // As SQLite would hand them down: what prunes, and the table's key where all of it is bound.
    std::vector<store::Constraint> handed_down(const std::vector<OwnedValue>& arguments) const {
        const std::vector<int> key = rows_->key();
        const bool by_key = !key.empty() && std::ranges::all_of(key, [this](int column) {
            return std::ranges::any_of(parts_->conditions, [column](const Part& part) {
                return part.column == column && part.comparison == store::Comparison::eq;
            });
        });
        std::vector<store::Constraint> out;
        for (const Part& part : parts_->conditions) {
            const bool of_key =
                by_key && part.comparison == store::Comparison::eq && std::ranges::find(key, part.column) != key.end();
            if (!of_key && !rows_->can_prune(part.column, part.comparison)) continue;
            const std::string& type = rows_->columns()[static_cast<std::size_t>(part.column)].sql_type;
            auto fitted = store::fit_constraint(type, part.column, part.comparison, borrow(arguments[part.place]));
            if (fitted) out.push_back(std::move(*fitted));
        }
        return out;
    }

    std::shared_ptr<store::TableSource> rows_;
    record::FingerprintKey key_;
    std::function<Status()> go_on_;
    std::shared_ptr<const Parts> parts_;
    std::vector<store::SourceColumn> columns_;
    std::vector<bool> used_;  // of the rows
};

}  // namespace

std::shared_ptr<store::TableSource> make_grouped_table(std::shared_ptr<store::TableSource> rows,
                                                       const std::vector<sql::GroupedColumn>& grouped,
                                                       record::FingerprintKey key, std::function<Status()> go_on) {
    return std::make_shared<GroupedTable>(std::move(rows), grouped, key, std::move(go_on));
}

}  // namespace weir::query
