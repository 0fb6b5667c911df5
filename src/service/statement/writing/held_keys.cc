#include "statement/writing/held_keys.h"

#include "base/check.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/reason.h"
#include "query/row_source.h"
#include "record/subtypes.h"
#include "statement/held_rows.h"
#include "statement/packed_values.h"
#include "statement/writing/table_rows.h"
#include "syntax/parser.h"

#include <algorithm>
#include <array>
#include <set>
#include <string_view>
#include <unordered_set>
#include <utility>

namespace weir::statement {

std::optional<query::OwnedValue> key_constant(const record::Column& column, const syntax::Expr* expr,
                                              std::span<const query::OwnedValue> parameters) {
    const bool is_uuid = column.subtype == record::Subtype::uuid;
    const bool is_integer = column.type == record::ColumnType::integer;
    if (!is_integer && column.type != record::ColumnType::text) return std::nullopt;
    if (column.is_untyped || column.is_exact() || (!is_uuid && column.subtype != record::Subtype::none))
        return std::nullopt;
    const std::string_view own_type = is_integer ? "integer" : is_uuid ? "uuid" : "text";
    while (expr->kind == syntax::Kind::parentheses ||
           (expr->kind == syntax::Kind::cast && expr->type->word == own_type))
        expr = expr->args[0];

    query::OwnedValue value;
    if (expr->kind == syntax::Kind::unary && expr->op == syntax::Op::negate &&
        expr->args[0]->kind == syntax::Kind::number)
        if (const auto number = number_from<std::int64_t>(expr->args[0]->text)) value = query::number_or_null(-*number);
    if (expr->kind == syntax::Kind::parameter && expr->number >= 1 &&
        std::cmp_less_equal(expr->number, parameters.size()))
        value = parameters[static_cast<std::size_t>(expr->number) - 1];
    if (expr->kind == syntax::Kind::string) value = query::own(store::Value::of(expr->text));
    if (const auto number = number_from<std::int64_t>(expr->text); expr->kind == syntax::Kind::number && number)
        value = query::number_or_null(*number);
    if (value.type != (is_integer ? store::ValueType::integer : store::ValueType::text)) return std::nullopt;
    if (is_uuid && record::uuid_of_text(value.text) != value.text) return std::nullopt;
    return value;
}

namespace {

std::optional<query::OwnedValue> fixed_value(const record::Schema& schema, int place, const syntax::Expr& test,
                                             std::span<const query::OwnedValue> parameters) {
    if (test.kind != syntax::Kind::binary || test.op != syntax::Op::equal || test.is_negated) return std::nullopt;
    for (const auto& [name, other] :
         std::array{std::pair(test.args[0], test.args[1]), std::pair(test.args[1], test.args[0])})
        if (name->kind == syntax::Kind::column && schema.column(name->path.back().text) == place)
            return key_constant(schema.columns[static_cast<std::size_t>(place)], other, parameters);
    return std::nullopt;
}

constexpr std::size_t seen_id_bytes = 2 * sizeof(std::uint64_t);

// Returns the id of each line's event, as HeldRows::seen has it. Empty: the event has none, or is rejected.
Result<std::vector<std::string>> ids_of_lines(const DecodeLines& decode, const record::StreamPtr& stream,
                                              std::string lines) {
    std::vector<std::string> ids(static_cast<std::size_t>(std::ranges::count(lines, '\n')));
    if (ids.empty()) return ids;
    const std::optional<replica::IngestRequest> decoded = TRY(decode(stream, std::move(lines)));
    if (!decoded) return ids;
    const record::DecodedEvents& events = *decoded->events;
    for (std::size_t row = 0; row < events.fingerprint.size(); ++row) {
        if (!events.fingerprint[row].has_key() || events.index[row] >= ids.size()) continue;
        WireWriter out(ids[events.index[row]]);
        out.u64(events.fingerprint[row].hi);
        out.u64(events.fingerprint[row].lo);
    }
    return ids;
}

// `is_kept` gets the place of each line, in their order.
std::string kept_lines(std::string_view lines, const auto& is_kept) {
    CHECK(lines.empty() || lines.ends_with('\n'));
    std::string kept;
    for (std::size_t place = 0; !lines.empty(); ++place) {
        const std::size_t size = lines.find('\n') + 1;
        if (is_kept(place)) kept += lines.substr(0, size);
        lines.remove_prefix(size);
    }
    return kept;
}

Result<replica::IngestOutcome> try_lines(const Context& context, const record::StreamPtr& stream, std::string lines) {
    replica::IngestOutcome outcome = context.insert(stream, std::move(lines), {}, true);
    if (outcome.status) return outcome;
    if (outcome.status.error().code != Errc::timed_out) return outcome.status.error();
    return Error{Errc::overloaded, "the rows could not be checked in time, and are not stored"};
}

}  // namespace

Status index_held_rows(const Context& context, const record::StreamPtr& table, const HeldRows& held) {
    CHECK(table->is_table());
    HeldRows::Index& index = held.index;
    if (index.version != table->version) index = {.version = table->version};
    CHECK(index.bytes <= held.lines.size());
    const DecodedRows decoded = TRY(decode_rows(context, table, held.lines.substr(index.bytes)));
    if (decoded.rejection) return *decoded.rejection;
    for (const std::vector<query::OwnedValue>& row : decoded.rows) {
        index.last_lines[packed_key(*table, borrowed_row(row))] = index.bytes;
        index.bytes = std::min(held.lines.find('\n', index.bytes), held.lines.size() - 1) + 1;
    }
    return index.bytes == held.lines.size() ? Status() : Error{Errc::corrupt, "the held rows could not be read back"};
}

Result<query::OwnedRows> last_held_rows(const Context& context, const record::StreamPtr& table, const HeldRows& held,
                                        const std::optional<PackedKeys>& keys) {
    TRY(index_held_rows(context, table, held));
    const auto& last_lines = held.index.last_lines;
    std::vector<std::size_t> begins;
    if (keys) {
        for (const std::string& key : *keys)
            if (const auto found = last_lines.find(key); found != last_lines.end()) begins.push_back(found->second);
    } else {
        for (const auto& [key, begin] : last_lines)
            begins.push_back(begin);
    }
    std::ranges::sort(begins);
    std::string lines;
    for (const std::size_t begin : begins)
        lines.append(held.lines, begin, held.lines.find('\n', begin) - begin).push_back('\n');
    return TRY(decode_rows(context, table, lines)).rows;
}

std::optional<std::string> fixed_key(const record::Stream& table, const std::string& condition,
                                     std::span<const query::OwnedValue> parameters) {
    const auto parsed = syntax::read_expression(condition, syntax::Grammar::weir);
    if (!parsed) return std::nullopt;
    const std::vector<const syntax::Expr*> tests = syntax::conjuncts(parsed.value().root);
    std::string key;
    for (const int place : table.primary_key) {
        std::optional<query::OwnedValue> value;
        for (const syntax::Expr* test : tests)
            if (!value) value = fixed_value(table.schema, place, *test, parameters);
        if (!value) return std::nullopt;
        pack_value(key, query::borrow(*value));
    }
    return key;
}

Result<std::string> without_held_ids(const Context& context, const record::StreamPtr& stream, const HeldRows* earlier,
                                     const std::string& lines) {
    if (earlier == nullptr || earlier->id != stream->id || stream->schema.dedup_key.empty()) return lines;
    HeldRows::Index& index = earlier->index;
    if (index.version != stream->version) index = {.version = stream->version};
    CHECK(index.bytes <= earlier->lines.size());
    std::vector<std::string> ids =
        TRY(ids_of_lines(context.decode, stream, earlier->lines.substr(index.bytes) + lines));
    std::size_t first = 0;  // of `lines`
    for (; index.bytes < earlier->lines.size(); ++first) {
        if (!ids[first].empty()) index.last_lines[std::move(ids[first])] = index.bytes;
        index.bytes = std::min(earlier->lines.find('\n', index.bytes), earlier->lines.size() - 1) + 1;
    }
    return kept_lines(lines, [&](std::size_t place) { return !index.last_lines.contains(ids[first + place]); });
}

Result<std::string> without_duplicates(const Context& context, const record::StreamPtr& stream,
                                       const std::string& lines) {
    std::set<std::size_t> stored;
    std::string_view rest = lines;
    for (std::size_t first = 0; !rest.empty(); first += limits::answer_list_max) {  // an outcome lists no more
        std::size_t size = 0;
        for (std::size_t i = 0; i < limits::answer_list_max && size < rest.size(); ++i)
            size = rest.find('\n', size) + 1;
        const replica::IngestOutcome outcome = TRY(try_lines(context, stream, std::string(rest.substr(0, size))));
        for (const replica::DuplicateOf& duplicate : outcome.duplicate_of)
            stored.insert(first + duplicate.index);
        rest.remove_prefix(size);
    }
    const std::vector<std::string> ids = TRY(ids_of_lines(context.decode, stream, lines));
    std::unordered_set<std::string_view> known;
    return kept_lines(lines, [&](std::size_t place) {
        return !stored.contains(place) && (ids[place].empty() || known.insert(ids[place]).second);
    });
}

Result<std::string> seen_ids(const DecodeLines& decode, const record::StreamPtr& stream, const std::string& lines) {
    std::string seen;
    if (stream->schema.dedup_key.empty()) return seen;
    const std::vector<std::string> ids = TRY(ids_of_lines(decode, stream, lines));
    for (const std::string& id : ids)
        seen += id;
    return seen;
}

std::int64_t seen_id_count(const HeldRows& held) {
    return static_cast<std::int64_t>(held.seen.size() / seen_id_bytes);
}

Status check_seen_ids(const Context& context, const record::StreamPtr& stream, const HeldRows& held) {
    CHECK(!stream->is_table());
    std::unordered_set<std::string_view> seen;
    for (std::size_t at = 0; at < held.seen.size(); at += seen_id_bytes)
        seen.insert(std::string_view(held.seen).substr(at, seen_id_bytes));
    const std::vector<std::string> ids = TRY(ids_of_lines(context.decode, stream, held.lines));
    std::string lines = kept_lines(held.lines, [&](std::size_t place) { return seen.erase(ids[place]) > 0; });
    if (lines.empty()) return {};
    const replica::IngestOutcome outcome = TRY(try_lines(context, stream, std::move(lines)));
    return outcome.duplicates == 0 ? Status() : id_was_taken(*stream);
}

Error id_was_taken(const record::Stream& stream) {
    return with_reason(Reason::row_changed,
                       make_error(Errc::conflict, "could not serialize access: another client has stored an event in ",
                                  stream.name, " with the DEDUP KEY of one that this transaction inserts, so nothing ",
                                  "was stored. Run the transaction again"));
}

}  // namespace weir::statement
