#include "statement/row_plan.h"

#include "auth/activity.h"
#include "auth/meter.h"
#include "base/check.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "definitions/erased_keys.h"
#include "definitions/tables.h"
#include "query/row_source.h"
#include "record/exact_number.h"
#include "record/now_default.h"
#include "record/subtypes.h"
#include "record/time.h"
#include "sql/flow.h"
#include "sql/on_conflict.h"
#include "statement/held_rows.h"
#include "statement/known_streams.h"
#include "statement/packed_values.h"
#include "statement/reading/query_health.h"
#include "statement/writing/held_keys.h"
#include "statement/writing/row_events.h"
#include "statement/writing/table_edit.h"
#include "statement/writing/table_rows.h"

#include <algorithm>
#include <cmath>
#include <utility>

namespace weir::statement {
namespace {

using pgsql::Constant;
using pgsql::RowStatement;
using query::OwnedValue;
using PlanKind = RowPlan::Kind;
using PlanRow = std::vector<OwnedValue>;
using PlanTerm = RowStatement::Term;

constexpr int declines_after_long_look_up = 16;

// A value for a column, as a query would give it.
struct TypedValue {
    OwnedValue value = {};
    std::string type = {};
};

TypedValue typed_constant(const Constant& constant) {
    using store::ValueType;
    switch (constant.kind) {
        case Constant::Kind::null:
            break;
        case Constant::Kind::integer:
            return {query::number_or_null(constant.integer), "INTEGER"};
        case Constant::Kind::boolean:
            return {query::number_or_null(constant.integer), "BOOLEAN"};
        case Constant::Kind::microseconds:
            return {{ValueType::text, 0, 0, record::format_microseconds(constant.integer)},
                    std::string(record::microseconds_type)};
        case Constant::Kind::real:
            return {query::own(store::Value::of(constant.real)), "REAL"};
        case Constant::Kind::decimal:
            return {{ValueType::text, 0, 0, constant.text}, "DECIMAL"};
        case Constant::Kind::text:
            return {{ValueType::text, 0, 0, constant.text}, "TEXT"};
        case Constant::Kind::blob:
            return {{ValueType::blob, 0, 0, constant.text}, "BLOB"};
    }
    return {};
}

// Returns the value that the column has in a result if it equals the constant. Nothing: that needs a conversion.
std::optional<OwnedValue> compared_value(const record::Column& column, const Constant& constant) {
    using record::ColumnType;
    using record::Subtype;
    const bool is_plain = column.subtype == Subtype::none;
    bool fits = false;
    if (constant.kind == Constant::Kind::integer) fits = is_plain && column.type == ColumnType::integer;
    if (constant.kind == Constant::Kind::boolean) fits = column.type == ColumnType::boolean;
    if (constant.kind == Constant::Kind::text && column.type == ColumnType::text)
        fits = is_plain || column.subtype == Subtype::date ||
               (column.subtype == Subtype::uuid && record::uuid_of_text(constant.text) == constant.text);
    if (constant.kind == Constant::Kind::microseconds) {
        if (is_plain && column.type == ColumnType::timestamp && constant.integer % 1000 == 0)
            return query::number_or_null(constant.integer / 1000);
        fits = column.has_microseconds();
    }
    return fits && !column.is_untyped ? std::optional(typed_constant(constant).value) : std::nullopt;
}

bool is_equal_value(const OwnedValue& a, const OwnedValue& b) {
    return a.type == b.type && a.integer == b.integer && a.real == b.real && a.text == b.text;
}

// Both are numbers of the column's kind, or NULL. Nothing: the result does not fit.
std::optional<TypedValue> sum_for(const record::Column& column, const OwnedValue& a, syntax::Op op,
                                  const OwnedValue& b) {
    using store::ValueType;
    const bool adds = op == syntax::Op::add;
    if (a.type == ValueType::null || b.type == ValueType::null) return TypedValue();
    if (column.is_exact()) {
        const auto left = record::ExactNumber::parse(a.text), right = record::ExactNumber::parse(b.text);
        if (!left || !right) return std::nullopt;
        return TypedValue{{ValueType::text, 0, 0, (adds ? *left + *right : *left - *right).digits()}, "DECIMAL"};
    }
    if (column.subtype != record::Subtype::none || !query::borrow(a).is_number() || !query::borrow(b).is_number())
        return std::nullopt;
    if (column.type == record::ColumnType::real) {
        const double left = query::borrow(a).as_double(), right = query::borrow(b).as_double();
        const double sum = adds ? left + right : left - right;
        return std::isfinite(sum) ? std::optional(TypedValue{query::own(store::Value::of(sum)), "REAL"}) : std::nullopt;
    }
    std::int64_t sum = 0;
    if (a.type != ValueType::integer || b.type != ValueType::integer ||
        (adds ? __builtin_add_overflow(a.integer, b.integer, &sum)
              : __builtin_sub_overflow(a.integer, b.integer, &sum)))
        return std::nullopt;
    return TypedValue{query::number_or_null(sum), "INTEGER"};
}

// Whether a row can be written again from its values, each of which has one place in the event.
bool has_plain_rows(const record::Stream& table) {
    return table.schema.masks.empty() && std::ranges::none_of(table.schema.columns, &record::Column::is_untyped);
}

}  // namespace

bool is_same_for_plans(const catalog::CatalogSnapshot& a, const catalog::CatalogSnapshot& b) {
    const auto values_of = [](const catalog::CatalogSnapshot& all) {
        std::vector<const void*> values;
        for (const auto& stream : all.streams)
            values.push_back(stream.value.get());
        for (const auto& view : all.views)
            values.push_back(view.value.get());
        for (const auto& [name, object] : *all.objects)
            // Each DELETE changes those.
            if (name.first != apply::deletion_kind_name && name.first != apply::erasure_round_kind_name)
                values.push_back(object.get());
        return values;
    };
    return a.format == b.format && a.loose.empty() && b.loose.empty() && values_of(a) == values_of(b);
}

struct RowPlan::Encoders {
    std::optional<RowEvents> inserted, changed;  // the second writes a whole row, or the key of a deleted one
    std::vector<std::string> types;              // of the columns in a result
};

RowPlan::~RowPlan() = default;

std::shared_ptr<RowPlan> RowPlan::make(const Context& context, RowStatement statement, const pgsql::Relation& relation,
                                       const Origin& origin) {
    std::shared_ptr<RowPlan> plan(new RowPlan());
    plan->relation_ = context.catalog.snapshot()->source(relation.name);
    if (plan->relation_ == nullptr) return nullptr;
    const record::Stream& stream = *plan->relation_;
    const std::span<const record::Column> columns(stream.schema.columns);
    if (!std::ranges::equal(relation.columns, columns.first(columns.size() - (stream.is_table() ? 1 : 0)), {},
                            &pgsql::Column::name, &record::Column::name))
        return nullptr;
    plan->statement_ = std::move(statement);
    plan->catalog_ = origin.catalog;
    plan->logged_ = origin.written;
    if (!plan->plan_tests()) return nullptr;
    return plan->statement_.verb == RowStatement::Verb::select || plan->plan_change(context, origin) ? plan : nullptr;
}

bool RowPlan::plan_tests() {
    const std::vector<RowStatement::Test>& tests = statement_.tests;
    if (!relation_->is_table()) return tests.empty();
    for (const int place : relation_->primary_key) {
        const auto column = static_cast<std::size_t>(place);
        look_up_.compared.push_back(column);
        if (const auto test = std::ranges::find(tests, column, &RowStatement::Test::column); test != tests.end())
            key_tests_.push_back(static_cast<std::size_t>(test - tests.begin()));
    }
    if (tests.empty() || (!key_tests_.empty() && key_tests_.size() == look_up_.compared.size())) return true;
    key_tests_.clear();
    look_up_.compared.clear();
    for (const RowStatement::Test& test : tests)
        look_up_.compared.push_back(test.column);
    for (const RowStatement::Sort& sort : statement_.order) {
        // A query warns if it sorts text that has only numbers.
        const record::Column& column = relation_->schema.columns[sort.column];
        if (column.type == record::ColumnType::text && !column.is_exact() && column.subtype != record::Subtype::date)
            return false;
        look_up_.order.push_back({sort.column, sort.is_descending, sort.has_nulls_first});
    }
    return statement_.verb == RowStatement::Verb::select;
}

bool RowPlan::plan_change(const Context& context, const Origin& origin) {
    using Verb = RowStatement::Verb;
    const record::Stream& stream = *relation_;
    const std::vector<record::Column>& columns = stream.schema.columns;
    const Result<sql::Statement> parsed = sql::parse(origin.translated);
    if (!parsed || stream.view || stream.is_derived) return false;
    encoders_ = std::make_unique<Encoders>();
    const auto encoder_of = [&](const std::vector<std::string>& names) {
        Result<RowEvents> events = RowEvents::make(stream, names, origin.time_zone);
        return events ? std::optional(std::move(events).value()) : std::nullopt;
    };
    std::vector<std::string> names;
    logged_ = sql::without_literals(origin.translated);
    kind_ = statement_.verb == Verb::update     ? Kind::update
            : statement_.verb == Verb::deletion ? Kind::deletion
                                                : Kind::lock;
    if (const auto* insert = std::get_if<sql::Insert>(&parsed.value())) {
        const Result<sql::ConflictAction> action = sql::check_on_conflict(*insert, stream);
        for (const std::size_t column : statement_.inserted)
            names.push_back(columns[column].name);
        encoders_->inserted = encoder_of(std::exchange(names, {}));
        if (!action || !encoders_->inserted) return false;
        logged_ = without_values(*insert);
        kind_ = action.value() == sql::ConflictAction::refuse  ? Kind::insert
                : action.value() == sql::ConflictAction::merge ? Kind::merge
                                                               : Kind::append;
        if (kind_ != Kind::merge || statement_.assignments.empty()) return true;
    }
    if (kind_ == Kind::deletion && erasure_by(context, logged_).empty()) return false;
    if (kind_ != Kind::lock)
        marked_ = marked_change(context, origin.translated, stream.name, /*is_update=*/kind_ != Kind::deletion);
    const auto is_key = [&stream](std::size_t column) {
        return std::ranges::count(stream.primary_key, static_cast<int>(column)) > 0;
    };
    for (const RowStatement::Assignment& assignment : statement_.assignments)
        if (is_key(assignment.column) &&
            (assignment.value.kind != PlanTerm::Kind::excluded || assignment.op != syntax::Op::none))
            return false;
    for (std::size_t c = 0; c + 1 < columns.size(); ++c) {
        if (kind_ != Kind::deletion || is_key(c)) names.push_back(columns[c].name);
        encoders_->types.push_back(result_type(columns[c]));
    }
    if (kind_ == Kind::deletion) names.emplace_back(sql::deleted_column);
    encoders_->changed = encoder_of(names);
    return encoders_->changed && has_plain_rows(stream);
}

// One statement of a batch. Its functions return false or nothing to decline.
class RowRunner {
  public:
    RowRunner(RowBatch& batch, RowPlan& plan, RowTools& tools, std::vector<Constant> constants)
        : batch_(batch),
          plan_(plan),
          statement_(plan.statement_),
          stream_(*plan.relation_),
          tools_(tools),
          constants_(std::move(constants)) {}

    bool run() { return statement_.verb == RowStatement::Verb::insert ? insert() : find_and_change(); }

    RowResult result;

  private:
    struct Found {
        std::optional<PlanRow> row;
        bool is_held = false;  // the batch or its transaction has written or deleted it
    };

    const record::Column& column(std::size_t place) const { return stream_.schema.columns[place]; }
    std::size_t width() const { return stream_.schema.columns.size() - 1; }

    std::optional<query::OwnedRows> read(PlanRow values, std::int64_t limit) {
        if (batch_.reading_ == nullptr) {
            const Context& context = batch_.context_;
            query::QueryRequest whole;
            whole.sql = "SELECT * FROM " + sql::quoted_name(stream_.name);
            // A change has no customer, and may look up keys that its caller cannot read.
            if (plan_.kind_ == PlanKind::query) whole.scope = batch_.caller_.streams;
            batch_.rows_.read_at = context.catalog.home().visible();
            if (context.queries.held() || !faults_of_query(context, whole).empty() ||
                !tools_.look_ups->begin(stream_, whole.scope, plan_.catalog_))
                return std::nullopt;
            batch_.reading_ = tools_.look_ups.get();
        }
        for (std::size_t i = 0; i < values.size(); ++i)
            if (column(plan_.look_up_.compared[i]).has_microseconds())
                values[i] = query::number_or_null(record::parse_microseconds(values[i].text));
            else if (column(plan_.look_up_.compared[i]).is_exact())
                values[i].text = record::ExactNumber::parse(values[i].text).value_or(record::ExactNumber()).held();
        Result<query::OwnedRows> rows = tools_.look_ups->find(plan_.look_up_, values, limit);
        if (rows) return std::move(rows).value();
        plan_.declines_left_ = declines_after_long_look_up;
        return std::nullopt;
    }

    std::optional<Found> find(const std::string& key, PlanRow values) {
        std::optional<PlanRow> held;
        if (const auto own = batch_.last_rows_.find(key); own != batch_.last_rows_.end()) {
            held = own->second;
        } else if (batch_.earlier_ != nullptr) {
            auto rows = last_held_rows(batch_.context_, plan_.relation_, *batch_.earlier_, PackedKeys{key});
            if (!rows) return std::nullopt;
            if (!rows.value().empty()) held = std::move(rows.value().front());
        }
        if (held) return Found{held->back().integer == 0 ? std::move(held) : std::nullopt, true};
        std::optional<query::OwnedRows> stored = read(std::move(values), -1);
        if (!stored) return std::nullopt;
        return stored->empty() ? Found() : Found{std::move(stored->front())};
    }

    void note_seen(const std::string& key, const Found& found) {
        if (found.is_held) return;
        const std::vector<store::Value> row = found.row ? borrowed_row(*found.row) : std::vector<store::Value>();
        add_seen(batch_.context_, result.seen, key, row);
    }

    void count(const PlanRow& row) {
        ++result.count;
        if (statement_.returned.empty()) return;
        PlanRow& returned = result.returned.emplace_back();
        returned.reserve(statement_.returned.size());
        for (const std::size_t place : statement_.returned)
            returned.push_back(row[place]);
    }

    TypedValue value_of(const PlanTerm& term, const PlanRow& stored, const PlanRow& excluded) const {
        if (term.kind == PlanTerm::Kind::constant) return typed_constant(constants_[term.place]);
        if (term.kind == PlanTerm::Kind::now) return {query::text_or_null(record::format_rfc3339(now_ms_)), "TEXT"};
        if (term.kind == PlanTerm::Kind::omitted) return {};
        return {(term.kind == PlanTerm::Kind::stored ? stored : excluded)[term.place],
                plan_.encoders_->types[term.place]};
    }

    // Returns the row as the columns read its event, which goes into `line`.
    std::optional<PlanRow> encode(const RowEvents& events, const std::vector<TypedValue>& typed,
                                  const std::vector<std::size_t>& omitted, std::string& line) const {
        std::vector<query::QueryColumn> types;
        std::vector<store::Value> values;
        types.reserve(typed.size());
        values.reserve(typed.size());
        for (const TypedValue& one : typed) {
            types.push_back({{}, one.type});
            values.push_back(query::borrow(one.value));
        }
        if (!events.check_nulls(values, omitted) || !events.check_empty_texts(values) || !events.doubts(types).empty())
            return std::nullopt;
        events.append(line, types, values, omitted);
        if (record::has_now_defaults(stream_.schema)) {
            auto timed = record::with_now_defaults(stream_.schema, record::BodyShape::ndjson, line, now_ms_,
                                                   HeldRows::bytes_max);
            if (!timed) return std::nullopt;
            line = std::move(timed).value();
        }
        Result<DecodedRows> decoded = decode_rows(tools_.decode, plan_.relation_, line);
        if (!decoded || decoded.value().rows.size() != 1) return std::nullopt;
        return std::move(decoded.value().rows.front());
    }

    void write(std::string key, PlanRow row, const std::string& line) {
        result.lines += line;
        if (stream_.is_table()) result.keyed.emplace_back(std::move(key), std::move(row));
    }

    bool insert() {
        std::vector<std::string> keys;
        for (const std::vector<PlanTerm>& terms : statement_.rows) {
            std::vector<TypedValue> values;
            std::vector<std::size_t> omitted;
            values.reserve(terms.size());
            for (const PlanTerm& term : terms) {
                if (term.kind == PlanTerm::Kind::omitted) omitted.push_back(values.size());
                values.push_back(value_of(term, {}, {}));
            }
            std::string line;
            std::optional<PlanRow> row = encode(*plan_.encoders_->inserted, values, omitted, line);
            if (!row) return false;
            std::string key = stream_.is_table() ? packed_key(stream_, borrowed_row(*row)) : "";
            if (stream_.is_table() && std::ranges::count(keys, key) > 0) return false;
            keys.push_back(key);
            if (plan_.kind_ != PlanKind::append) {
                PlanRow key_values;
                for (const std::size_t place : plan_.look_up_.compared)
                    key_values.push_back((*row)[place]);
                const std::optional<Found> found = find(key, std::move(key_values));
                if (!found || (found->row && plan_.kind_ == PlanKind::insert)) return false;
                if (found->row && statement_.assignments.empty()) continue;
                note_seen(key, *found);
                if (found->row && !update(key, *found->row, *row)) return false;
                if (found->row) continue;
            }
            count(*row);
            write(std::move(key), std::move(*row), line);
        }
        return true;
    }

    bool update(const std::string& key, const PlanRow& stored, const PlanRow& excluded) {
        std::vector<TypedValue> values;
        values.reserve(width());
        for (std::size_t c = 0; c < width(); ++c)
            values.push_back({stored[c], plan_.encoders_->types[c]});
        std::vector<bool> is_copied(width(), true);
        for (const RowStatement::Assignment& assignment : statement_.assignments) {
            std::optional<TypedValue> value = value_of(assignment.value, stored, excluded);
            if (assignment.op != syntax::Op::none)
                value = sum_for(column(assignment.column), value->value, assignment.op,
                                value_of(assignment.operand, stored, excluded).value);
            if (!value) return false;
            values[assignment.column] = std::move(*value);
            is_copied[assignment.column] =
                assignment.op == syntax::Op::none &&
                (assignment.value.kind == PlanTerm::Kind::stored || assignment.value.kind == PlanTerm::Kind::excluded);
        }
        std::string line;
        std::optional<PlanRow> row = encode(*plan_.encoders_->changed, values, {}, line);
        if (!row) return false;
        // A DEFAULT or a FORMAT could change what was meant.
        for (std::size_t c = 0; c < width(); ++c)
            if ((is_copied[c] || values[c].value.type == store::ValueType::null) &&
                !is_equal_value(values[c].value, (*row)[c]))
                return false;
        count(*row);
        write(key, std::move(*row), line);
        return true;
    }

    bool remove(const std::string& key, const PlanRow& stored) {
        if (batch_.earlier_ != nullptr && batch_.earlier_->keeps_history) return false;
        std::vector<TypedValue> values;
        for (std::size_t c = 0; c < width(); ++c)
            if (std::ranges::count(plan_.look_up_.compared, c) > 0)
                values.push_back({stored[c], plan_.encoders_->types[c]});
        values.push_back({query::number_or_null(1), "BOOLEAN"});
        std::string line;
        std::optional<PlanRow> row = encode(*plan_.encoders_->changed, values, {}, line);
        if (!row || packed_key(stream_, borrowed_row(*row)) != key) return false;
        count(stored);
        write(key, std::move(*row), line);
        return true;
    }

    bool find_and_change() {
        PlanRow values;
        for (const RowStatement::Test& test : statement_.tests) {
            std::optional<OwnedValue> value = compared_value(column(test.column), constants_[test.constant]);
            if (!value) return false;
            values.push_back(std::move(*value));
        }
        const Constant limit = statement_.limit ? constants_[*statement_.limit] : Constant{Constant::Kind::integer, -1};
        if (limit.kind != Constant::Kind::integer || (statement_.limit && limit.integer < 1)) return false;
        if (plan_.key_tests_.empty()) {
            const auto rows = batch_.earlier_ == nullptr ? read(std::move(values), limit.integer) : std::nullopt;
            for (std::size_t i = 0; rows && i < rows->size(); ++i)
                count((*rows)[i]);
            return rows.has_value();
        }
        std::string key;
        PlanRow key_values;
        for (const std::size_t test : plan_.key_tests_)
            pack_value(key, query::borrow(key_values.emplace_back(values[test])));
        const std::optional<Found> found = find(key, std::move(key_values));
        if (!found) return false;
        for (std::size_t i = 0; found->row && i < values.size(); ++i) {
            const OwnedValue& value = (*found->row)[statement_.tests[i].column];
            if (value.type != values[i].type && value.type != store::ValueType::null) return false;
            if (!is_equal_value(value, values[i])) return true;
        }
        if (!found->row) return true;
        if (plan_.kind_ != PlanKind::query) note_seen(key, *found);
        if (plan_.kind_ == PlanKind::update) return update(key, *found->row, {});
        if (plan_.kind_ == PlanKind::deletion) return remove(key, *found->row);
        count(*found->row);
        return true;
    }

    RowBatch& batch_;
    RowPlan& plan_;
    const RowStatement& statement_;
    const record::Stream& stream_;
    RowTools& tools_;
    const std::vector<Constant> constants_;
    const std::int64_t now_ms_ = batch_.context_.clock.wall_ms();
};

RowBatch::RowBatch(const Context& context, const auth::Caller& caller, const HeldRows* earlier, RowPlan& first)
    : context_(context),
      caller_(caller),
      earlier_(earlier != nullptr && earlier->id == first.relation_->id ? earlier : nullptr),
      relation_(first.relation_),
      rows_{.stream = relation_->name,
            .id = relation_->id,
            .read_at = context.catalog.home().visible(),
            .version = relation_->version} {}

bool RowBatch::is_current(const Context& context, const RowPlan& first) {
    const shard::Handle& home = context.catalog.home();
    return check_ready(context) && home.knows_read_index() && !home.disk_hangs() &&
           (!first.relation().is_table() || home.visible() >= home.committed());
}

bool RowBatch::catch_up(const Context& context, const auth::Caller& caller, const RowPlan& first,
                        std::int64_t timeout_ms) {
    Request request{.text = {},
                    .timeout_ms = timeout_ms,
                    .arrived_us = context.clock.monotonic_us(),
                    .committed = context.catalog.home().committed(),
                    .needs_only_definitions = first.kind_ == PlanKind::append};
    EachRow none;
    if (first.kind_ != PlanKind::query && first.kind_ != PlanKind::append)
        return begin_reading({context, caller, request, none}).has_value();
    if (request.needs_only_definitions) use_known_stream(context, request, first.relation().name);
    const Result<Freshness> freshness = wait_for_writes(context, request, timeout_ms);
    return freshness && freshness.value().is_current();
}

bool RowBatch::needs_check(const RowPlan& plan) {
    const record::Schema& schema = plan.relation().schema;
    return plan.kind_ == PlanKind::append && (!schema.dedup_key.empty() || schema.lenient);
}

std::optional<RowResult> RowBatch::run(RowPlan& plan, std::span<const pgsql::Parameter> parameters, RowTools& tools) {
    CHECK(plan.relation_ == relation_);
    const std::int64_t began_us = context_.clock.monotonic_us();
    const bool is_query = plan.kind_ == PlanKind::query;
    if (plan.declines_left_ > 0) {
        --plan.declines_left_;
        return std::nullopt;
    }
    if (is_query ? context_.auth.activity().audits_reads()
                 : caller_.meter != nullptr && caller_.meter->wait_us(began_us) > 0)
        return std::nullopt;
    std::optional<std::vector<Constant>> constants = plan.statement_.constants(parameters);
    if (!constants) return std::nullopt;
    RowRunner runner(*this, plan, tools, std::move(*constants));
    if (!runner.run()) return std::nullopt;
    // A change without rows still gets its mark in the archive, and an empty table of a topic its warning.
    if (runner.result.count == 0 && (!plan.marked_.empty() || relation_->is_from_topic)) return std::nullopt;
    query::QueryLog::Running listed(context_.queries.log(), context_.clock, asker_of(caller_), plan.logged_, began_us);
    for (std::int64_t row = 0; row < runner.result.count; ++row)
        listed.count_row();
    (void)listed.end({});
    if (is_query && caller_.meter != nullptr) caller_.meter->count_query(context_.clock.monotonic_us() - began_us);
    return std::move(runner.result);
}

void RowBatch::add(const RowPlan& plan, RowResult result) {
    rows_.seen += result.seen;
    if (result.lines.empty()) return;
    rows_.lines += result.lines;
    rows_.count += result.count;
    note_mark(rows_, plan.marked_);
    if (plan.kind_ == PlanKind::deletion && rows_.erasure.empty()) rows_.erasure = erasure_by(context_, plan.logged_);
    for (auto& keyed : std::exchange(result.keyed, {}))
        last_rows_.insert_or_assign(std::move(keyed.first), std::move(keyed.second));
    if (std::ranges::count(changing_, &plan) == 0) changing_.push_back(&plan);
}

void RowBatch::end_reading() {
    if (reading_ != nullptr) std::exchange(reading_, nullptr)->end();
}

bool RowBatch::check() const {
    if (changing_.empty() || !needs_check(*changing_.front())) return true;
    Result<std::string> fresh = without_held_ids(context_, relation_, earlier_, rows_.lines);
    if (!fresh || fresh.value().size() < rows_.lines.size()) return false;
    const replica::IngestOutcome outcome = context_.insert(relation_, std::move(fresh).value(), {}, true);
    return outcome.status && outcome.accepted == rows_.count;
}

Result<std::optional<Warnings>> RowBatch::store() {
    CHECK(reading_ == nullptr);
    if (rows_.count == 0) return std::optional(Warnings());
    const std::size_t bytes = rows_.lines.size();
    replica::RowsRead read = TRY(rows_read_of(context_, caller_, rows_));
    const replica::IngestOutcome outcome =
        rows_.seen.empty() && rows_.erasure.empty()
            ? context_.insert(relation_, std::move(rows_.lines), {}, false)
            : context_.replace_rows(relation_, std::move(rows_.lines), std::move(read));
    const bool are_all_dropped = outcome.status && outcome.duplicates == rows_.count;  // in spite of check()
    if (outcome.is_outdated || are_all_dropped) return std::optional<Warnings>();
    const bool is_unknown = !outcome.status && outcome.status.error().code == Errc::timed_out;
    auth::Activity& activity = context_.auth.activity();
    for (std::size_t i = 0; (outcome.status || is_unknown) && i < changing_.size(); ++i)
        activity.note_change(caller_, "statement", relation_->name,
                             (is_unknown ? "outcome unknown: " : "") + changing_[i]->logged_);
    TRY(Status(outcome.status));
    activity.store();
    if (caller_.meter != nullptr)
        caller_.meter->charge(static_cast<std::uint32_t>(rows_.count), bytes, context_.clock.monotonic_us());
    Warnings warnings;
    add_all(warnings, WarningCode::changed_values, outcome.warnings);
    if (outcome.duplicates > 0)
        warnings.emplace_back(WarningCode::duplicates,
                              "dropped as duplicates: " + people_count_of(outcome.duplicates, "row"));
    return std::optional(std::move(warnings));
}

}  // namespace weir::statement
