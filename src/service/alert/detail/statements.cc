// CREATE, DROP, SILENCE and TEST. The first three only change the catalog, and the watchers act on that.
#include "alert/alerts.h"
#include "alert/detail/built_in.h"
#include "alert/detail/delivery.h"
#include "alert/detail/job.h"
#include "alert/detail/messages.h"
#include "alert/detail/model.h"
#include "alert/detail/watcher.h"
#include "base/ascii.h"
#include "base/json.h"
#include "binder/rewrite.h"
#include "definitions/tables.h"
#include "statement/stored_sql.h"

#include <algorithm>
#include <array>
#include <atomic>
#include <chrono>
#include <cstddef>
#include <optional>
#include <set>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::alert {
namespace {

using Changed = Result<catalog::Changed>;

constexpr std::chrono::seconds leader_patience{5};
constexpr std::size_t silences_max = 100;

// The stream or view of this shard that a table belongs to; otherwise the table's own name.
std::string relation_of(const catalog::CatalogSnapshot& present, std::string_view table) {
    for (const std::string_view suffix :
         std::array<std::string_view, 4>{"", "_dead_letters", "_late", apply::changes_suffix}) {
        if (!lower_ascii(table).ends_with(suffix)) continue;
        const std::string_view stem = table.substr(0, table.size() - suffix.size());
        if (const auto* stream = present.streams.find(stem)) return stream->name;
        if (const auto* view = present.views.find(stem)) return view->name;
    }
    return std::string(table);
}

// Every name is taken to exist, because it may be in another shard. If the rewriter gives up, the list may lack
// some, and gets a name that no limited key sees.
std::vector<std::string> relations_read(const catalog::CatalogSnapshot& present, const std::string& query) {
    std::vector<std::string> asked{"sys"};
    sql::TableShape shape;
    const auto rewritten = sql::rewrite_query(query, [&](std::string_view table) {
        shape.name = asked.emplace_back(table);
        return &shape;
    });
    std::set<std::string> names;
    for (const std::string& table : rewritten ? rewritten.value().tables : asked)
        names.insert(relation_of(present, table));
    return {names.begin(), names.end()};
}

Status check_alert_form(const std::string& text) {
    const Json form = json_or_null<Json>(text);
    if (!form.is_object() || !std::all_of(form.begin(), form.end(), [](const Json& one) { return one.is_string(); }))
        return Error{Errc::invalid_argument, "FORM must be a JSON object whose members are strings"};
    return {};
}

// `visible`: the alert of that name, if the caller sees it.
Changed create_alert(const Parts& parts, const sql::ChangeAlert& said, const auth::Caller& caller,
                     const Revised& present, const std::optional<Definition>& visible) {
    // Otherwise "already exists" would tell a limited key which alerts others have.
    if (!visible && !caller.streams.has(said.name))
        TRY(parts.statements.auth.check_unlimited(caller, "the name " + said.name));
    if (visible && said.is_optional) return catalog::Changed{};
    if (present.revision > 0 && !(visible && said.or_replace))
        return make_error(Errc::already_exists, "alert ", said.name, " already exists");
    if (!said.form.empty()) TRY(check_alert_form(said.form));
    if (!said.connection.empty()) TRY(connection::alert_receiver(*parts.reloadable().connections, said.connection));
    Definition definition{said, catalog::random_id(), caller.name, caller.streams, {}};
    TRY(compile_query(parts, definition));
    const Warnings warnings = TRY(validate_groups(parts, definition));
    definition.reads = relations_read(*parts.statements.catalog.snapshot(), said.query);
    definition.silence_id = definition.id;
    // The state has values of events, so it only passes to a replacement that the same keys see.
    if (visible && visible->scope == definition.scope && visible->reads == definition.reads) {
        // With a new id, the old state resolves at the old receiver, and the new state fires at the new one.
        const bool keeps_id = visible->said.connection.empty() || visible->said.connection == said.connection;
        if (keeps_id) definition.id = visible->id;
        definition.silence_id = visible->silence_id;
    }
    const Revised next{present.revision + 1, "", encode_definition(definition)};
    catalog::Changed changed =
        TRY(statement::save_sql(parts.statements, *apply::find_catalog_kind(definition_kind), said.name, next.body()));
    changed.warnings.insert(changed.warnings.end(), warnings.begin(), warnings.end());
    return changed;
}

Changed silence_alert(const Parts& parts, const sql::ChangeAlert& said, const std::string& id) {
    const Revised present = find_object(*parts.statements.catalog.snapshot()->objects, silence_kind, id);
    const std::int64_t now_ms = parts.statements.clock.wall_ms();
    Silences silences = decode_silences(present.text);
    silences[said.object] = now_ms + said.for_ms;
    std::erase_if(silences, [now_ms](const auto& silence) { return silence.second <= now_ms; });
    if (silences.size() > silences_max)
        return make_error(Errc::too_large, "an alert can have ", silences_max,
                          " silences: end one with FOR 0, or silence the whole alert");
    return catalog::put_revised(parts.statements.catalog, silence_kind, id,
                                {present.revision + 1, "", encode_silences(silences)});
}

Changed send_test(const Parts& parts, const std::string& connection, const std::atomic<bool>& is_stopping) {
    const Reloadable now = parts.reloadable();
    const Moment moment{parts.statements.clock.wall_ms(), parts.node, now.label};
    const connection::Connection to = TRY(connection::alert_receiver(*now.connections, connection));
    os::Bell bell;
    const Delivery delivery(to, recipients_of(&to), test_message(moment), now, bell);
    while (delivery.result() == nullptr) {
        if (is_stopping) return Error{Errc::shutting_down, "this node is stopping"};
        bell.wait_for(std::chrono::milliseconds(100));
    }
    const Status& sent = delivery.result()->status;
    if (sent) return catalog::Changed{};
    return make_error(Errc::conflict, "connection ", connection, " does not work: ", sent.error().detail);
}

Changed change_alert(const Parts& parts, const sql::ChangeAlert& statement, const auth::Caller& caller,
                     const std::atomic<bool>& is_stopping) {
    using Verb = sql::ChangeAlert::Verb;
    if (statement.verb == Verb::test) return send_test(parts, statement.connection, is_stopping);
    catalog::Catalog& names = parts.statements.catalog;
    TRY(names.home().catch_up(leader_patience));
    const auto all = names.snapshot(), seen = catalog::within(all, caller.streams);
    if (const BuiltIn* const built_in = find_built_in(statement.name)) {
        if (statement.verb != Verb::silence)
            return make_error(Errc::invalid_argument, statement.name,
                              " is built in: use SILENCE ALERT to stop its messages");
        if (built_in->subject != Subject::relation || !(seen->stream(statement.object) || seen->flow(statement.object)))
            TRY(parts.statements.auth.check_unlimited(caller, "a silence of more than a stream or view"));
        return silence_alert(parts, statement, statement.name);
    }
    const Revised present = find_object(*all->objects, definition_kind, statement.name);
    std::optional<Definition> visible = decode_definition(present);
    if (present.revision == 0 || !visible->is_visible(caller.streams, *seen)) visible.reset();
    if (statement.verb == Verb::create) return create_alert(parts, statement, caller, present, visible);
    if (!visible && statement.is_optional) return catalog::Changed{};
    if (!visible) return make_error(Errc::not_found, "there is no alert named ", statement.name);
    if (statement.verb == Verb::drop)
        return names.drop_object(*apply::find_catalog_kind(definition_kind), statement.name);
    // An alert that has lost its EACH may still have silences to end.
    if (!statement.object.empty() && statement.for_ms > 0 && visible->said.each.empty())
        return make_error(
            Errc::invalid_argument, "alert ", statement.name,
            " has no objects, because it has no EACH: leave ON out, or replace it with one that has EACH");
    return silence_alert(parts, statement, visible->silence_id);
}

}  // namespace

Result<catalog::Changed> Alerts::change(const sql::ChangeAlert& statement, const auth::Caller& caller) {
    Changed changed = change_alert(parts_, statement, caller, watcher_->is_stopping());
    watcher_->wake();
    return changed;
}

Result<catalog::Changed> Alerts::try_change(const statement::Context& trial, const sql::ChangeAlert& statement,
                                            const auth::Caller& caller) const {
    const Parts parts{trial,       trial.own_queries, trial.catalog.home(), parts_.feed,       parts_.metrics,
                      parts_.disk, parts_.node,       parts_.cluster,       parts_.reloadable, {},
                      {}};
    return change_alert(parts, statement, caller, trial.stopping);
}

std::string connection_of_object(const std::string& kind, const std::vector<std::string>& body) {
    return kind == definition_kind && body.size() > 2 ? decode_definition({.text = body[2]}).said.connection : "";
}

std::vector<statement::Declared> declared_alerts(const catalog::CatalogSnapshot& present) {
    std::vector<statement::Declared> all;
    for (const Definition& definition : definitions_in(*present.objects))
        all.push_back({definition.statement()});
    return all;
}

}  // namespace weir::alert
