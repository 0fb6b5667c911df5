#include "query/scan/feeds.h"

#include "binder/tokens.h"
#include "query/row_source.h"
#include "query/scan/windows.h"
#include "record/json_look_up.h"
#include "store/native_functions.h"

#include <algorithm>
#include <array>
#include <utility>

namespace weir::query {
namespace {

constexpr std::size_t fed_rows_first = 2'000;

// Builds FedRows with some of the inputs, up to a number of rows or bytes.
class FedBuilder {
  public:
    FedBuilder(const TermEvaluator& reader, std::size_t columns, std::size_t rows_max)
        : inputs_(reader.inputs().size()),
          rows_max_(rows_max),
          bytes_max_(std::clamp<std::size_t>(reader.context().block_bytes_max / 8, 64 * limits::kib, 4 * limits::mib)),
          columns_(columns) {}

    bool has_room() const { return rows_ < rows_max_ && bytes_ < bytes_max_; }
    void add(std::size_t column, const store::Value& value) {
        if (value.type == store::ValueType::null) return;
        parquet::ChunkBuilder& chunk = columns_[column][static_cast<std::size_t>(value.type)];
        bytes_ += sizeof(std::int64_t);
        if (value.type == store::ValueType::integer) return chunk.add_number(rows_, value.integer);
        if (value.type == store::ValueType::real)
            return chunk.add_number(rows_, std::bit_cast<std::int64_t>(value.real));
        bytes_ += value.text.size();
        chunk.add_text(rows_, value.text);
    }
    void end_row() {
        ++rows_;
        bytes_ += columns_.size() * sizeof(Code);
    }

    FedRows take(const std::vector<std::size_t>& input_of_column) {
        FedRows out{rows_, std::vector<std::optional<Vector>>(inputs_)};
        for (std::size_t column = 0; column < columns_.size(); ++column)
            out.inputs[input_of_column[column]] = joined(columns_[column]);
        return out;
    }

  private:
    using ByType = std::array<parquet::ChunkBuilder, static_cast<std::size_t>(store::ValueType::blob) + 1>;

    Vector joined(ByType& chunks) const {
        Vector all;
        for (std::size_t type = 0; type < chunks.size(); ++type) {
            if (chunks[type].values() == 0) continue;
            Vector part{chunks[type].take(rows_), static_cast<store::ValueType>(type), {}};
            if (all.codes.empty()) {
                all = std::move(part);
                continue;
            }
            const std::size_t before = all.entries.size() - 1;
            for (std::size_t code = 1; code < part.entries.size(); ++code)
                (void)all.append(part.entry(code));
            for (std::size_t row = 0; row < rows_; ++row)
                if (part.codes[row] != 0) all.codes[row] = static_cast<Code>(part.codes[row] + before);
        }
        all.codes.resize(rows_);
        return all;
    }

    const std::size_t inputs_, rows_max_, bytes_max_;
    std::vector<ByType> columns_;
    std::size_t rows_ = 0, bytes_ = 0;
};

// Reads a table by the name that the user's statement has for it, so in the same snapshot and behind the same customer
// filter.
class TableFeed {
  public:
    TableFeed(std::shared_ptr<const TermEvaluator> evaluator, const std::vector<Filter>& filters,
              std::vector<std::size_t> needed)
        : evaluator_(std::move(evaluator)), needed_(std::move(needed)), parameters_(evaluator_->context().parameters) {
        const sql::PushedScan& scan = evaluator_->scan();
        const std::vector<store::SourceColumn>& columns = evaluator_->log_table().columns();
        std::erase_if(needed_, [&columns](std::size_t input) { return input >= columns.size(); });
        for (const std::size_t input : needed_)
            append_all(sql_, sql_.empty() ? "" : ", ", sql::quoted_name(columns[input].name));
        sql_ = concat("SELECT ", sql_.empty() ? "1" : sql_, " FROM temp.", sql::quoted_name(scan.stream), " WHERE ",
                      scan.where.empty() ? "1" : scan.where);
        // The conditions of an outer SELECT may fit an index too.
        for (const Filter& filter : filters) {
            if (filter.condition.kind != sql::PushedScan::Condition::Kind::compares || filter.lets_nulls_pass) continue;
            const sql::PushedScan::Term& term = scan.terms[filter.condition.term];
            if (term.kind != sql::PushedScan::Term::Kind::input || term.inputs[0] >= columns.size()) continue;
            constexpr auto signs = std::to_array<const char*>({"", " < ", " = ", " <= ", " > ", " <> ", " >= "});
            parameters_.push_back(borrow(filter.constant));
            append_all(sql_, " AND ", sql::quoted_name(columns[term.inputs[0]].name), signs.at(filter.condition.orders),
                       '?', parameters_.size());
        }
        parameters_.resize(sql::parameter_count(sql_));
    }

    Result<FedRows> next(std::size_t rows_max) {
        if (!rows_) rows_ = TRY(evaluator_->context().reader->open_rows(sql_, parameters_));
        FedBuilder out(*evaluator_, needed_.size(), rows_max);
        while (out.has_room() && !is_over_) {
            is_over_ = !TRY(rows_->next());
            if (is_over_) break;
            for (std::size_t column = 0; column < needed_.size(); ++column)
                out.add(column, rows_->column(static_cast<int>(column)));
            out.end_row();
        }
        return out.take(needed_);
    }

  private:
    const std::shared_ptr<const TermEvaluator> evaluator_;
    std::vector<std::size_t> needed_;
    std::vector<store::Value> parameters_;
    std::string sql_;
    std::unique_ptr<store::Scan> rows_;
    bool is_over_ = false;  // SQLite would begin again
};

// Gives what json_each does for one value after the other.
class ArrayElements {
  public:
    explicit ArrayElements(const PushedContext& context) : context_(context) {}

    // `arrays` outlives the calls of next().
    Status begin(const Vector& arrays, Code code) {
        const store::Value array = arrays.entry(code);
        of_sqlite_.reset();
        next_ = count_ = 0;
        if (array.type == store::ValueType::null) return {};
        if (array.type == store::ValueType::text && split_.split(padded_text(arrays, code, padded_)) &&
            std::ranges::all_of(split_.found(), is_read_alike))
            count_ = split_.found().size();
        else
            of_sqlite_ = TRY(context_.reader->open_rows("SELECT key, value, type, atom FROM json_each(?1)", {array}));
        return {};
    }

    Result<bool> next() {
        if (of_sqlite_) return of_sqlite_->next();
        return next_++ < count_;
    }

    // By sql::PushedScan::element_columns. Valid until the next call.
    store::Value column(std::size_t index) {
        using Kind = record::JsonPiece::Kind;
        enum Column : std::uint8_t { key, value, type, atom };
        if (of_sqlite_) return of_sqlite_->column(static_cast<int>(index));
        const record::JsonPiece& piece = split_.found()[next_ - 1];
        constexpr auto names = std::to_array<std::string_view>(
            {"", "", "null", "false", "true", "integer", "real", "text", "object", "array"});
        static_assert(names.size() == static_cast<std::size_t>(Kind::array) + 1);
        if (index == key) return store::Value::of(static_cast<std::int64_t>(next_ - 1));
        if (index == type) return store::Value::of(names[static_cast<std::size_t>(piece.kind)]);
        return index == atom && piece.kind >= Kind::object ? store::Value::null()
                                                           : store::value_of_piece(piece, scratch_);
    }

  private:
    // SQLite has its own rounding of numbers, and ends a text at an escaped zero.
    static bool is_read_alike(const record::JsonPiece& piece) {
        using Kind = record::JsonPiece::Kind;
        if (piece.kind == Kind::text) return piece.raw.find("\\u") == std::string_view::npos;
        return piece.kind != Kind::real && (piece.kind != Kind::integer || piece.raw.size() < 19);
    }

    const PushedContext& context_;
    record::JsonElements split_;
    std::size_t next_ = 0, count_ = 0;
    std::unique_ptr<store::Scan> of_sqlite_;  // for all that is no array, or has other elements
    std::string padded_, scratch_;
};

// Repeats each row of a source for the elements of its array.
class ElementFeed {
  public:
    ElementFeed(ScanPass reader, bool is_streamed)
        : reader_(std::move(reader)),
          source_(reader_.evaluator->source()->scan()),
          is_streamed_(is_streamed),
          needed_(reader_.evaluator->inputs_of(reader_.filters, reader_.terms)),
          elements_(reader_.evaluator->context()) {
        // The others are inputs of lookups.
        std::erase_if(needed_, [this](std::size_t input) {
            return source_.outputs[input].term == sql::PushedScan::none &&
                   input - source_.columns >= sql::PushedScan::element_columns.size();
        });
    }

    Result<FedRows> next(std::size_t rows_max) {
        FedBuilder out(*reader_.evaluator, needed_.size(), rows_max);
        while (out.has_room() && !is_over_) {
            if (!is_in_array_) {
                TRY(next_array());
                continue;
            }
            is_in_array_ = TRY(elements_.next());
            if (!is_in_array_ && (has_rows_ || !source_.keeps_empty_arrays)) continue;
            for (std::size_t column = 0; column < needed_.size(); ++column) {
                const std::size_t input = needed_[column], term = source_.outputs[input].term;
                if (term == sql::PushedScan::none)
                    out.add(column, is_in_array_ ? elements_.column(input - source_.columns) : store::Value::null());
                else
                    out.add(column, blocks_->values(term).at(row_));
            }
            out.end_row();
            has_rows_ = true;
        }
        return out.take(needed_);
    }

  private:
    Status next_array() {
        if (!blocks_) {
            ScanPass pass = std::move(TRY(source_passes(reader_))[0]);
            blocks_.emplace(pass.evaluator, std::move(pass.filters), pass.terms,
                            FilteredBlocks::Options{.is_streamed = is_streamed_});
        }
        if (++at_ >= blocks_->block().rows.size()) {
            at_ = 0;
            is_over_ = !TRY(blocks_->next());
            if (is_over_) return {};
        }
        row_ = blocks_->block().rows[at_];
        is_in_array_ = true;
        has_rows_ = false;
        const Vector& arrays = blocks_->values(source_.array);
        return elements_.begin(arrays, arrays.codes[row_]);
    }

    const ScanPass reader_;
    const sql::PushedScan& source_;
    const bool is_streamed_;
    std::vector<std::size_t> needed_;
    std::optional<FilteredBlocks> blocks_;
    ArrayElements elements_;
    std::size_t at_ = 0;  // in the block's rows
    Code row_ = 0;
    bool is_in_array_ = false, has_rows_ = false, is_over_ = false;
};

}  // namespace

Feed feed_of(const std::shared_ptr<const TermEvaluator>& evaluator, const std::vector<Filter>& filters,
             const std::vector<std::size_t>& terms, bool is_streamed) {
    const auto growing = [is_streamed](auto rows) -> Feed {
        return [rows, rows_max = is_streamed ? fed_rows_first : parquet::group_rows_max]() mutable {
            return rows->next(std::exchange(rows_max, std::min(2 * rows_max, parquet::group_rows_max)));
        };
    };
    if (evaluator->reads_elements())
        return growing(std::make_shared<ElementFeed>(ScanPass{evaluator, filters, terms}, is_streamed));
    if (evaluator->source() || !evaluator->scan().reads_table) return {};
    return growing(std::make_shared<TableFeed>(evaluator, filters, evaluator->inputs_of(filters, terms)));
}

}  // namespace weir::query
