#include "planner/refresh.h"

#include "base/encodings.h"
#include "base/json.h"
#include "base/text.h"
#include "base/wire.h"
#include "binder/tokens.h"
#include "definitions/stored_sql.h"
#include "definitions/tables.h"
#include "record/fingerprint.h"
#include "sql/refresh.h"
#include "sql/view_shape.h"
#include "stream/operator.h"
#include "stream/row_key.h"
#include "stream/row_values.h"

#include <algorithm>
#include <utility>

namespace weir::apply {
namespace {

void refresh_state_fields(auto& state, const auto& field) {
    field("barrier", state.barrier.value);
    field("asked", state.asked.value);
    field("began", state.began.value);
    field("ran_at", state.ran_at_ms);
    field("duration_ms", state.duration_ms);
    field("emptied_at", state.emptied_at_ms);
    field("was_erased", state.was_erased);
    field("behind_since", state.behind_since_ms);
    field("failure", state.failure);
    field("input_health", state.inherited.health);
    field("input_since", state.inherited.since_ms);
    field("input_cause", state.inherited.origin);
    field("input_why", state.inherited.why);
    field("erases_from", state.erases_from.value);
    field("has_erased_inputs", state.has_erased_inputs);
}

std::string key_of_text(std::string_view text) {
    std::string key;
    stream::append_key_value(key, store::Value::of(text));
    return key;
}

}  // namespace

ObjectName RefreshState::name_of(ObjectId view) {
    return {refresh_kind_name, std::to_string(view.packed())};
}

RefreshState RefreshState::of(const ObjectMap& objects, ObjectId view) {
    RefreshState state;
    const auto stored = objects.find(name_of(view));
    const Json json = stored == objects.end() ? Json() : json_or_null<Json>(stored->second->body[0]);
    if (json.is_object())
        refresh_state_fields(state, [&json](const char* name, auto& field) { field = json.value(name, field); });
    return state;
}

ObjectBody RefreshState::body() const {
    Json json;
    refresh_state_fields(*this, [&json](const char* name, const auto& field) { json[name] = field; });
    // Nodes of version 0.6 must store the same text.
    if (!is_erasing()) json.erase("erases_from");
    if (!has_erased_inputs) json.erase("has_erased_inputs");
    return {json_text(json)};
}

std::string RefreshState::why_empty(const std::string& view) const {
    std::string empty = was_erased ? concat("a DELETE has erased the rows of ", view, " until its next refresh")
                                   : concat("the view ", view, " has no rows before its first refresh");
    if (failure.empty()) return empty;
    return concat(empty, ", and the refresh of ", view, " has failed: ", failure,
                  ". Correct that, then run REFRESH MATERIALIZED VIEW ", sql::quoted_if_needed(view));
}

RefreshResult::RefreshResult(const sql::CreateView& stored) {
    for (const auto& [name, type] : sql::view_shape(stored, {}).columns)
        affinities_.emplace_back(stream::affinity_in_row_view(type == sql::some_total ? "INTEGER" : type));
    for (std::size_t part = 0; part < stored.keys.size(); ++part) {
        const auto shown = std::ranges::find(stored.items, static_cast<int>(part), &sql::ViewItem::key);
        if (shown == stored.items.end()) continue;
        key_.push_back(static_cast<std::size_t>(shown - stored.items.begin()));
        key_names_.push_back(shown->name);
    }
}

Status RefreshResult::add(std::span<const store::Value> row) {
    std::string packed, key = stream::key_of_columns(row, key_);
    for (std::size_t c = 0; c < row.size(); ++c)
        stream::append_row_value(packed, stream::as_stored(row[c], affinities_[c]));
    if (key_.empty()) {
        // Rows with equal hashes are numbered, so a collision loses none.
        const std::string hash = to_hex(bytes_of(le64(record::fingerprint({}, packed).hi)));
        key = key_of_text(hash);
        if (rows_.contains(key)) key = key_of_text(concat(hash, '-', 1 + ++repeats_[hash]));
    }
    bytes_ += packed.size();
    if (rows_.size() == rows_max || bytes_ > bytes_max)
        return make_error(Errc::too_large, "the result has more than ", bytes_ > bytes_max ? "16 MiB" : "100,000 rows",
                          ", which is the limit with REFRESH EVERY: filter or group it further");
    if (rows_.emplace(std::move(key), std::move(packed)).second) return {};
    return make_error(Errc::conflict, "two rows of the result have the same key (", join_with(key_names_, ", "),
                      "): declare a PRIMARY KEY that tells them apart");
}

Result<std::string> RefreshResult::take_changes(store::Reader& view_db, ObjectId view) {
    std::string changes, old;
    WireWriter out(changes);
    const std::size_t window_bytes = stream::row_key_from(0).size();
    TRY(view_db.query_internal("SELECT * FROM main." + view_table(view), [&](const std::vector<store::Value>& row) {
        const std::string key(row[0].text.substr(std::min(window_bytes, row[0].text.size())));
        const auto now = rows_.find(key);
        if (now == rows_.end()) {
            out.bytes(key);
            out.bytes("");
            return;
        }
        old.clear();
        for (const store::Value& value : std::span(row).subspan(1))
            stream::append_row_value(old, value);
        if (old == now->second) rows_.erase(now);
    }));
    for (; !rows_.empty(); rows_.erase(rows_.begin())) {
        out.bytes(rows_.begin()->first);
        out.bytes(rows_.begin()->second);
    }
    return changes;
}

sql::BoundSql binding_of_refreshed(const sql::CreateView& stored) {
    sql::BoundSql bound;
    for (const sql::Printed& note : sql::notes_in(stored, sql::printed_binding))
        if (Result<sql::BoundSql> decoded = decode_binding(note.type)) bound = std::move(decoded).value();
    bound.sql = stored.query.sql;
    bound.has_old_rules = stored.semantics < since::corrected_results;
    return bound;
}

// The stored binding gets "-" as its text, so that the definition does not hold the query twice.
void set_binding_of_refreshed(sql::CreateView& view, sql::BoundSql query) {
    view.query.sql = std::exchange(query.sql, "-");
    query.has_old_rules = view.semantics < since::corrected_results;
    sql::set_note(view, std::string(sql::printed_binding), encode_binding(query));
}

}  // namespace weir::apply
