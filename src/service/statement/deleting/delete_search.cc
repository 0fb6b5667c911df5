#include "statement/deleting/delete_search.h"

#include "base/ascii.h"
#include "base/encodings.h"
#include "base/reason.h"
#include "base/text.h"
#include "binder/reads.h"
#include "binder/rewrite.h"
#include "binder/tokens.h"
#include "definitions/tables.h"
#include "sql/column_paths.h"
#include "sql/flow_reads.h"
#include "statement/deleting/delete_guard.h"
#include "statement/deleting/reach.h"
#include "statement/writing/composed_query.h"
#include "syntax/parser.h"

#include <algorithm>
#include <deque>
#include <utility>

namespace weir::statement {
namespace {

using Values = std::vector<store::Value>;

constexpr std::size_t quoted_value_bytes_min = 3;  // shorter texts are part of almost any message
constexpr std::size_t quoted_values_max = 1'000;
constexpr std::size_t sought_texts_max = 20;  // in dead letters that the condition does not name

std::string member_of_raw(const std::string& path) {
    return "iif(json_valid(raw), raw, NULL) ->> " + sql::quote_string(path);
}

}  // namespace

bool is_unfit(const Error& error) {
    return error.code == Errc::invalid_argument ||
           (error.code == Errc::not_found && error.reason == Reason::no_such_column);
}

DeleteSearch::DeleteSearch(const Run& run, const sql::DeleteRows& deletion, const query::QueryLog::Running& listed)
    : run_(run), deletion_(deletion), listed_(listed), request_(run.request) {
    request_.rows_max = deleted_rows_max;
    request_.stays_here = true;
    request_.on_read = nullptr;
    // A condition that does not parse fails in the first search.
    const auto parsed = syntax::read_expression(deletion.condition, syntax::Grammar::weir);
    const std::deque<syntax::Expr> none;
    for (const syntax::Expr& part : parsed ? parsed.value().tree.exprs : none) {
        for (const syntax::Name& name : part.path)
            if (&name == &part.path.back() || !same_text(name.text, deletion.qualifier()))
                names_.insert(lower_ascii(name.text));
        if (part.is_call("mask_hash")) hashes_++;
        if (part.kind != syntax::Kind::string) continue;
        const std::string& text = part.text;
        const auto is_in_search = [&](std::size_t back) {
            return part.token >= back && parsed.value().tokens[part.token - back].is_word("weir_has_field");
        };
        if (is_in_search(4)) continue;  // the name of a test
        // The text after an arrow is a path, not a value. So is the name of a searched field.
        if (is_in_search(2) || (part.token > 0 && parsed.value().tokens[part.token - 1].text.starts_with("->"))) {
            paths_.insert(text);
            continue;
        }
        // Without the wildcards of LIKE and GLOB.
        const std::size_t first = std::min(text.find_first_not_of("%*"), text.size());
        texts_.push_back(text.substr(first, text.find_last_not_of("%*") + 1 - first));
    }
    for (const query::OwnedValue& parameter : request_.parameters)
        texts_.push_back(parameter.text);
    values_.insert(texts_.begin(), texts_.end());
    // A condition that was translated from PostgreSQL's dialect has the two words wherever it reads a member.
    std::erase_if(values_, [](const std::string& value) {
        return value.size() < quoted_value_bytes_min || value == "true" || value == "false";
    });
}

Status DeleteSearch::look(const std::string& text, const EachRow::OnRow& on_row) {
    Request request = request_;
    request.parameters.clear();
    EachRow rows(on_row, [this] { return is_wanted(); });
    TRY(read_rows({run_.context, run_.caller, request, rows}, run_.context.queries, text, rows));
    return {};
}

Warnings DeleteSearch::warnings() const {
    Warnings all = warnings_.value_or(Warnings());
    add_all(all, join_warnings_);
    return all;
}

Status DeleteSearch::check_join() {
    if (deletion_.from.text.empty()) return {};
    ComposedQuery query(deletion_);
    query.add("SELECT 1");
    query.add_matches(sql::quoted_name(deletion_.name));
    query.add(" LIMIT 0");
    RowTaker none([](const Values&) { return Status(); }, [this] { return is_wanted(); });
    join_warnings_ = TRY(query.read(run_, run_.context.catalog.home().committed(), nullptr, none)).warnings;
    return {};
}

Status DeleteSearch::check_names(bool has_matches) {
    const auto visible = catalog::within(run_.context.catalog.snapshot(), run_.caller.streams);
    return guard_deletion({.query = "SELECT 1" + from(sql::quoted_name(deletion_.name)) + deletion_.condition,
                           .condition = deletion_.condition,
                           .has_matches = has_matches,
                           .has_warnings = !warnings().empty()},
                          *visible,
                          [this](const std::string& text, const EachRow::OnRow& on_row) { return look(text, on_row); });
}

void DeleteSearch::set_condition_of(ObjectId flow, std::string condition, const ColumnOrigins& origins) {
    FlowCondition& own = flow_conditions_[flow] = {std::move(condition), {}};
    for (const auto& [name, origin] : origins.columns)
        if (names_.contains(origin)) own.names.insert(name);
}

const std::string& DeleteSearch::condition() const {
    const auto own = flow_conditions_.find(relation_);
    return own == flow_conditions_.end() ? deletion_.condition : own->second.text;
}

bool DeleteSearch::names(std::string_view column) const {
    const auto own = flow_conditions_.find(relation_);
    const std::string name = lower_ascii(column);
    return names_.contains(name) || (own != flow_conditions_.end() && own->second.names.contains(name));
}

// By its column, or as a member: `payload ->> 'email'`.
bool DeleteSearch::reads(const record::Mask& mask, const record::Schema& schema) const {
    const auto column = std::ranges::find(schema.columns, mask.path, &record::Column::path);
    const std::string member = mask.path_text.substr(mask.path_text.rfind('.') + 1);
    return (column != schema.columns.end() && names(column->name)) || names(member) || paths_.contains(member) ||
           paths_.contains(mask.path_text) || values_.contains(mask.path_text);
}

// A change of MASK leaves stored events as they are, so a stream that was altered may have a value in both forms.
Result<std::string> DeleteSearch::mask_note(const record::Stream& stream, bool found_none) {
    constexpr std::string_view use_both = ". Compare with both: IN ('...', mask_hash('...'))";
    const auto is_hash = [&](const record::Mask& mask) {
        return mask.kind == record::Mask::Kind::hash && reads(mask, stream.schema);
    };
    const auto mask = std::ranges::find_if(stream.schema.masks, is_hash);
    if (mask != stream.schema.masks.end() && hashes_ == 0) {
        const auto column = std::ranges::find(stream.schema.columns, mask->path, &record::Column::path);
        const std::string name = column == stream.schema.columns.end() ? mask->path_text : column->name;
        return found_none ? name + " is stored as a hash: compare it with mask_hash('...')"
                          : concat("not reached: events in which ", name, " is stored as a hash", use_both);
    }
    const auto is_repeated = [this](const std::string& text) { return std::ranges::count(texts_, text) > 1; };
    if (stream.version == 1 || texts_.empty() || (hashes_ > 0 && std::ranges::any_of(texts_, is_repeated)))
        return std::string();
    bool has_changed = false;
    TRY(look(concat("SELECT 1 FROM sys.changes WHERE stream = ", sql::quote_string(stream.name),
                    " AND statement LIKE '%ALTER%MASK%'"),
             [&has_changed](const Values&) { has_changed = true; }));
    if (!has_changed) return std::string();
    return concat("not reached: events ",
                  hashes_ > 0 ? "that were stored without the hash" : "that an earlier MASK may have hashed", use_both);
}

// The condition may read the columns of a partner, so it cannot be tested on such an event.
Result<bool> DeleteSearch::matches_unmatched_event(const apply::Definitions& all, const record::Stream& input,
                                                   const std::string& joiner, const record::Stream& target,
                                                   bool are_all_listed) {
    Lineage lineage(all, input);
    ColumnOrigins origins;
    for (const apply::ViewPtr& flow : flows_behind(all, input.id))
        if (const ColumnOrigins& own = lineage.add(*flow); flow->id == target.id) origins = own;
    std::string columns = "_partition AS \"kept partition\", _offset AS \"kept offset\"";
    for (const record::Column& column : target.schema.columns)
        if (const std::string origin = origins.of(column.name); !origin.empty())
            append_all(columns, ", ", sql::quoted_name(origin), " AS ", sql::quoted_name(column.name));
    // The list has only the oldest events, so each later one may be kept too.
    const std::string listed =
        concat(" FROM sys.omissions WHERE reason = 'no_partner' AND \"offset\" IS NOT NULL AND view = ",
               sql::quote_string(joiner));
    const std::string are_kept =
        are_all_listed
            ? concat(" AND (\"kept partition\", \"kept offset\") IN (SELECT partition, \"offset\"", listed, ")")
            : "";
    if (names_places()) return Error{Errc::invalid_argument, "its offsets are those of other events"};
    return has_match(target.id, concat("(SELECT ", columns, " FROM ", sql::quoted_name(input.name), ")"), are_kept);
}

Status DeleteSearch::check_unmatched_events(const apply::Definitions& all, Doomed& target, bool has_matches) {
    const record::StreamPtr relation = all.source(target.name);
    std::set<ObjectId> upstream{target.id};
    std::vector<std::string> names;
    const std::vector<apply::ViewPtr> flows = all.flows_in_order();
    for (auto flow = flows.rbegin(); flow != flows.rend(); ++flow) {
        if (!upstream.contains((*flow)->id)) continue;
        upstream.insert((*flow)->sources.begin(), (*flow)->sources.end());
        if (!(*flow)->wrong_results.empty()) names.push_back(sql::quote_string((*flow)->name));
    }
    if (names.empty() || relation == nullptr) return {};
    struct Kept {
        std::string joiner, input;
        bool are_all_listed = false;
    };
    std::vector<Kept> all_kept;
    TRY(look(concat("SELECT view, max(stream), count(*) = count(\"offset\") FROM sys.omissions WHERE reason = "
                    "'no_partner' AND view IN (",
                    join_with(names, ", "), ") GROUP BY 1 HAVING count(\"offset\") > 0"),
             [&all_kept](const Values& row) {
                 all_kept.push_back({std::string(row[0].text), std::string(row[1].text), row[2].integer != 0});
             }));
    for (const Kept& kept : all_kept) {
        const record::StreamPtr input = all.stream(kept.input);
        if (input == nullptr) continue;
        const Result<bool> matches = matches_unmatched_event(all, *input, kept.joiner, *relation, kept.are_all_listed);
        if (!matches && !is_unfit(matches.error())) return matches.error();
        if (!(matches ? matches.value() : has_matches)) continue;
        const std::string remedy = concat("DELETE FROM ", sql::quoted_if_needed(kept.input), " WHERE ... CASCADE");
        if (deletion_.allows_stale && !matches) {
            append_all(target.note, target.note.empty() ? "not reached: " : ". Also not reached: ",
                       "the events without a partner that ", kept.joiner, " can still join. For those, run ", remedy);
            continue;
        }
        return make_error(Errc::conflict, kept.joiner, " keeps events of ", kept.input, " without a partner, and ",
                          matches ? "joining them would bring such rows back into "
                                  : "this condition cannot show that they would bring no such row back into ",
                          target.name, ". Nothing was deleted. First run ", remedy,
                          matches ? "" : ", and then send this DELETE with ALLOW STALE at its end");
    }
    return {};
}

void DeleteSearch::note_counted_values(const apply::ViewDefinition& flow, Doomed& doomed) const {
    const Result<sql::CreateView> view = sql::stored_view(flow.statement);
    if (!view) return;
    const auto is_named = [this](const sql::Token& name) { return names(sql::token_value(name)); };
    const auto keeps_values = [&](const std::string& argument) {
        return !doomed.count || std::ranges::any_of(sql::names_in(argument), is_named);
    };
    if (std::ranges::none_of(sql::distinct_arguments(view.value()), keeps_values)) return;
    append_all(doomed.note, doomed.note.empty() ? "not reached: " : ". Also not reached: ",
               "the values that count(DISTINCT ...) remembers for the groups that stay, or their short hashes in "
               "hll(). Delete those groups, or replace "
               "the view");
}

// Every relation has the name that the condition may use for its columns.
std::string DeleteSearch::from(const std::string& table) const {
    return concat(" FROM ", table, " AS ", sql::quoted_name(deletion_.qualifier()), " WHERE ");
}

// The condition stands between the two texts, and only once, because it may have parameters.
Status DeleteSearch::select(const std::string& before, const std::string& after, const EachRow::OnRow& on_row,
                            const query::TableRows* table) {
    // A search that is behind would miss events, so it waits for all of them or fails.
    shard::Handle& home = run_.context.catalog.home();
    request_.min_index = {{home.id(), awaited_.value_or(home.committed())}};
    EachRow rows(on_row, [this] { return is_wanted(); });
    const Run search{run_.context, run_.caller, request_, rows, false, table};
    auto summary = read_rows(search, run_.context.queries, before + '(' + condition() + ')' + after, rows);
    // The first search has checked all that the condition reads. The others go on to the flows that lose rows.
    request_.worst_health.reset();
    if (summary && summary.value().truncated)
        return make_error(Errc::too_large, "one DELETE removes at most ", deleted_rows_max,
                          " rows of a relation; nothing was deleted: split it, for example by time");
    if (summary && !warnings_) warnings_ = std::move(summary.value().warnings);
    if (summary) return {};
    Error error = std::move(summary).error();
    const std::int64_t within = error.position - std::ssize(before) - 1;
    error.position =
        within >= 0 && within <= std::ssize(deletion_.condition) ? deletion_.condition_position + within : -1;
    return error;
}

// A row is a partition, an offset, and perhaps the message of a dead letter.
Status DeleteSearch::select_offsets(const std::string& before, const std::string& after, Doomed& doomed) {
    TRY(select(before, after, [&](const Values& row) {
        doomed.offsets.emplace_back(static_cast<PartitionNo>(row[0].integer), row[1].integer);
        if (row.size() > 2 && row[2].text.size() >= quoted_value_bytes_min && values_.size() < quoted_values_max)
            values_.emplace(row[2].text);
    }));
    std::ranges::sort(doomed.offsets);
    doomed.offsets.erase(std::unique(doomed.offsets.begin(), doomed.offsets.end()), doomed.offsets.end());
    return {};
}

Status DeleteSearch::find_offsets(const std::string& columns, Doomed& doomed) {
    TRY(select_offsets("SELECT " + columns + from(sql::quoted_name(doomed.name)), "", doomed));
    doomed.count = std::ssize(doomed.offsets);
    return {};
}

// A tombstone has NULL in the columns of the value, which must not count as a match.
Result<std::set<std::string>> DeleteSearch::find_record_keys(const record::Stream& stream, Doomed& doomed) {
    const bool reads_value = std::ranges::any_of(
        stream.schema.columns, [this](const record::Column& one) { return one.needs_value() && names(one.name); });
    std::set<std::string> keys;
    std::int64_t records = 0;
    TRY(select("SELECT CAST(_key AS TEXT), count(*)" + from(sql::quoted_name(stream.name)),
               concat(reads_value ? " AND _value IS NOT NULL" : "", " GROUP BY 1"), [&](const Values& row) {
                   keys.emplace(row[0].text);
                   records += row[1].integer;
               }));
    doomed.count = records;
    return keys;
}

// Those that match, and all others of the rows that match.
Status DeleteSearch::find_changes(const record::Stream& table, Doomed& doomed) {
    const std::string changes = sql::quoted_name(concat(table.name, apply::changes_suffix));
    std::string key;
    for (const int column : table.primary_key)
        key +=
            (key.empty() ? "" : ", ") + sql::quoted_name(table.schema.columns[static_cast<std::size_t>(column)].name);
    TRY(select_offsets("SELECT _partition, _offset" + from(changes), "", doomed));
    return select_offsets(concat("SELECT _partition, _offset FROM ", changes, " WHERE (", key, ") IN (SELECT ", key,
                                 from(sql::quoted_name(table.name))),
                          ")", doomed);
}

Status DeleteSearch::find_rows(Doomed& doomed, const record::Stream* shape) {
    // State without a row has NULL in the columns that are not part of its key, which must not count as a match.
    std::string is_known = "TRUE";
    for (std::size_t c = 0; shape != nullptr && c < shape->schema.columns.size(); ++c)
        if (const std::string& column = shape->schema.columns[c].name; names(column))
            is_known += " AND " + sql::quoted_name(column) + " IS NOT NULL";
    const record::FingerprintKey secret = run_.context.catalog.home().fingerprint_key();
    std::int64_t rows = 0;
    constexpr std::size_t row_key_bytes_max = 1024, row_keys_bytes_max = 32 << 20, map_node_bytes = 96;
    std::size_t bytes = 0;
    if (shape != nullptr && shape->is_table() && !shape->view) doomed.row_keys.emplace();
    TRY(select(concat("SELECT _row_key, _is_state", doomed.row_keys ? ", _group" : "") +
                   from(sql::quoted_name(concat(doomed.name, apply::keys_suffix))),
               " AND (_is_state = 0 OR _is_state = 1 AND " + is_known + ")", [&](const Values& row) {
                   doomed.keys.push_back(record::fingerprint(secret, row[0].text));
                   // A late row is also remembered without its window (apply/erasing/erasures.cc).
                   if (const std::string_view late = row[0].text; shape == nullptr)
                       doomed.keys.push_back(record::fingerprint(secret, late.substr(0, late.rfind(' '))));
                   rows += 1 - row[1].integer;
                   if (!doomed.row_keys || row[1].integer != 0) return;
                   const std::string& key = (*doomed.row_keys)[doomed.keys.back()] = from_hex(row[2].text).value_or("");
                   bytes += map_node_bytes + key.size();
                   if (key.empty() || key.size() > row_key_bytes_max || bytes > row_keys_bytes_max)
                       doomed.row_keys.reset();
               }));
    std::ranges::sort(doomed.keys);
    doomed.count = doomed.count.value_or(rows);
    return {};
}

Result<bool> DeleteSearch::find_groups(const sql::EventGrouping& grouping, Doomed& doomed) {
    const record::Stream& stream = *grouping.stream;
    const sql::TableShape shape = sql::stream_shape(stream.name, stream.schema);
    const Result<sql::Reads> reads =
        sql::query_reads("SELECT 1" + from(sql::quoted_name(stream.name)) + condition(),
                         [&shape](std::string_view name) { return name == shape.name ? &shape : nullptr; });
    if (!reads) return false;
    std::map<std::string, std::string> columns;  // that the condition reads, each as the group's key has it
    for (const sql::ColumnRead& read : reads.value().columns) {
        if (read.qualifier != deletion_.qualifier()) continue;
        const auto part = std::ranges::find_if(grouping.parts, [&](const sql::EventGrouping::Part& one) {
            const record::Column& column = stream.schema.columns[one.column];
            return column.name == read.column && !column.is_held() && column.type != record::ColumnType::blob &&
                   (one.member.empty() || one.member == read.member);
        });
        if (part == grouping.parts.end()) return false;
        const std::string value = concat("_group ->> ", part->number + 1), &type = shape.columns[part->column].second;
        std::string& text = columns[read.column];
        if (!part->member.empty())
            text = concat("json_set(", text.empty() ? "'{}'" : text, ", ", sql::quote_string("$." + part->member), ", ",
                          value, ")");
        else if (type == "TIMESTAMP")
            text = concat("TIMESTAMP '1970-01-01' + CAST(", value, " AS INTEGER) * 1ms");
        else
            text = type == sql::some_json ? value
                                          : concat("CAST(", value, " AS ", type == sql::some_uuid ? "UUID" : type, ")");
    }
    if (deletion_.is_explained) return true;  // the keys are not listed
    std::string keys = "(SELECT _row_key";
    for (const auto& [name, text] : columns)
        append_all(keys, ", ", text, " AS ", sql::quoted_name(name));
    append_all(keys, " FROM ", sql::quoted_name(concat(doomed.name, apply::keys_suffix)),
               " WHERE _is_state = 2 AND _group ->> 0 = ", grouping.step, ")");
    const record::FingerprintKey secret = run_.context.catalog.home().fingerprint_key();
    TRY(select("SELECT _row_key" + from(keys), "",
               [&](const Values& row) { doomed.keys.push_back(record::fingerprint(secret, row[0].text)); }));
    std::ranges::sort(doomed.keys);
    doomed.keys.erase(std::unique(doomed.keys.begin(), doomed.keys.end()), doomed.keys.end());
    return true;
}

Result<std::int64_t> DeleteSearch::first_kept_letter(const Doomed& doomed) {
    std::int64_t id = doomed.offsets.back().second + 1;
    TRY(select("SELECT id" + from(sql::quoted_name(doomed.name)), " IS NOT TRUE ORDER BY id LIMIT 1",
               [&id](const Values& row) { id = std::min(id, row[0].integer); }));
    return id;
}

Result<std::int64_t> DeleteSearch::count(const std::string& name) {
    std::int64_t rows = 0;
    TRY(select("SELECT count(*)" + from(sql::quoted_name(name)), "",
               [&rows](const Values& row) { rows = row[0].integer; }));
    return rows;
}

// The condition is bound over the faithful columns alone, so names that belong to its subqueries do not count.
Status DeleteSearch::check_meaning(const record::Stream& flow, const ColumnOrigins& origins) {
    std::string faithful = origins.has_root_events ? "_key, _headers, _append_time" : "1", others;
    bool is_whole = origins.has_root_events;
    for (const record::Column& column : flow.schema.columns) {
        if (same_text(origins.of(column.name), column.name)) {
            faithful += ", " + sql::quoted_name(column.name);
            continue;
        }
        is_whole = false;
        if (names(column.name)) others += (others.empty() ? "" : ", ") + column.name;
    }
    // A flow that lacks these parts of the record would read them as members of its payload, and match nothing.
    for (const char* part : {"_key", "_value", "_headers", "_append_time"}) {
        if (origins.has_root_events || flow.schema.column("payload") < 0 || !names(part)) continue;
        return make_error(Errc::invalid_argument, "it has no ", part, " of ", deletion_.name, ". DELETE FROM ",
                          sql::quoted_if_needed(flow.name), " by its own columns",
                          flow.is_from_topic ? ", such as key_bytes" : "");
    }
    const auto bind = [&](const std::string& table) { return select("SELECT 1" + from(table), " LIMIT 0", {}); };
    const std::string name = sql::quoted_name(flow.name);
    Status bound = is_whole ? Status() : bind(concat("(SELECT ", faithful, " FROM ", name, ")"));
    if (bound || !is_unfit(bound.error())) return bound;
    TRY(bind(name));
    return make_error(Errc::invalid_argument, others.empty() ? "what the condition reads" : others,
                      " may mean something else here than in ", deletion_.name, ". If it does not, DELETE FROM ",
                      sql::quoted_if_needed(flow.name));
}

// The columns that the condition names, read from the JSON in `raw`. Each is NULL where its value does not fit.
std::string DeleteSearch::columns_from_json(const record::Stream& relation) const {
    const sql::TableShape shape = sql::stream_shape(deletion_.name, relation.schema);
    std::string list, payload = "$";
    for (std::size_t c = 0; c < relation.schema.columns.size(); ++c) {
        const record::Column& column = relation.schema.columns[c];
        if (column.name == "payload") payload = column.path_text;
        if (!names(column.name)) continue;
        // A sink's row has the names of the columns, where an event has their paths.
        std::string value = member_of_raw("$." + sql::quoted_name(column.name));
        if (column.source == record::ColumnSource::key)
            value = column.header.empty()
                        ? "_key"
                        : concat("(iif(json_valid(_key), _key, NULL) ->> ", sql::quote_string(column.header), ")");
        std::string sent;
        for (const record::ColumnPath& path : column.paths())
            if (path.text.starts_with('$')) append_all(sent, member_of_raw(path.text), ", ");
        if (column.source == record::ColumnSource::match)
            sent = sql::match_sql(column, member_of_raw(column.match->member.text)) + ", ";
        if (!sent.empty()) value = concat("coalesce(", sent, value, ")");
        const std::string type =
            column.subtype == record::Subtype::uuid ? "UUID" : sql::shown_type(shape.columns[c].second);
        if (!type.empty() && type != "BLOB") value = concat("TRY_CAST(", value, " AS ", type, ")");
        list += concat(", ", value, " AS ", sql::quoted_name(column.name));
    }
    const auto query = sql::rewrite_query("SELECT 1" + from(sql::quoted_name(shape.name)) + condition(),
                                          [&shape](std::string_view) { return &shape; });
    for (const sql::Member& member : query ? query.value().members : std::vector<sql::Member>())
        if (!member.is_below_payload)
            list += concat(", ", member_of_raw(payload + '.' + member.name), " AS ", sql::quoted_name(member.name));
    return list + ", raw AS _value, _key, _headers";
}

Status DeleteSearch::find_dead_letters(const record::Stream& stream, Doomed& doomed) {
    const std::string letters = " FROM " + sql::quoted_name(doomed.name);
    std::int64_t all = 0;
    TRY(look("SELECT count(*)" + letters, [&all](const Values& row) { all = row[0].integer; }));
    if (all == 0) return {};
    Status found = Error{Errc::invalid_argument, "the condition is about offsets"};
    if (!names_places()) {
        found = select_offsets("SELECT -1, _id, _message" +
                                   from(concat("(SELECT id AS _id, message AS _message, received_at AS _append_time",
                                               columns_from_json(stream), letters, " WHERE json_valid(raw))")),
                               "", doomed);
    }
    if (!found && !is_unfit(found.error())) return found;
    if (found) doomed.count = std::ssize(doomed.offsets);
    // A CSV row that does not fit its header is kept as an array, and a rejected event may have a value anywhere.
    std::string is_suspect = "NOT _is_object";
    for (std::size_t at = 0; at < std::min(texts_.size(), sought_texts_max); at++)
        if (values_.contains(texts_[at]))
            is_suspect += concat(" OR instr(raw, ", sql::quote_string(texts_[at]), ") > 0");
    std::int64_t unread = 0, quoting = 0;
    const auto count = [&](const Values& row) {
        if (!std::ranges::binary_search(doomed.offsets, std::pair(dead_letter_partition, row[0].integer)))
            (row[1].integer != 0 ? quoting : unread)++;
    };
    if (found) {
        TRY(look(concat("SELECT id, _is_object FROM (SELECT id, raw, iif(json_valid(raw), json_type(raw), '') = "
                        "'object' AS _is_object",
                        letters, " WHERE length(raw) > 0) WHERE ", is_suspect),
                 count));
    }
    if (found && unread + quoting == 0) return {};
    const std::string left = concat(unread > 0 ? concat(unread, " that are not JSON objects") : "",
                                    unread > 0 && quoting > 0 ? ", and " : "",
                                    quoting > 0 ? concat(quoting, " with a text of the condition elsewhere") : "");
    doomed.note = concat("not reached: ", found ? left : found.error().detail, ". Use DELETE FROM ",
                         sql::quoted_if_needed(doomed.name), " WHERE raw LIKE '%...%'");
    return {};
}

Result<std::vector<std::int64_t>> DeleteSearch::find_letters(const record::Stream& relation,
                                                             const ConnectorCopies& sink) {
    std::vector<std::int64_t> numbers;
    if (sink.letters.empty() || names_places()) return numbers;
    query::TableRows table{
        "sys.letters", query::typed_columns("number INTEGER, raw TEXT, _key TEXT, _headers TEXT"), {}};
    for (const ConnectorCopies::Letter& letter : sink.letters)
        table.rows.push_back({query::number_or_null(letter.number), query::text_or_null(letter.json), {}, {}});
    TRY(select(
        "SELECT _number" + from("(SELECT number AS _number" + columns_from_json(relation) +
                                " FROM sys.letters WHERE json_valid(raw))"),
        "", [&numbers](const Values& row) { numbers.push_back(row[0].integer); }, &table));
    return numbers;
}

}  // namespace weir::statement
