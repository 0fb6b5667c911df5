#include "alert/detail/model.h"

#include "base/json.h"
#include "record/time.h"
#include "sql/tokens.h"

#include <algorithm>

namespace weir::alert {
namespace {

// Members that are absent or of another type are empty: a later version may have written the text.
const OrderedJson& member_of(const OrderedJson& object, const char* name) {
    static const OrderedJson absent;
    const auto at = object.find(name);
    return at == object.end() ? absent : *at;
}

std::string text_of(const OrderedJson& value) {
    return value.is_string() ? value.get<std::string>() : std::string();
}

std::string text_in(const OrderedJson& object, const char* name) {
    return text_of(member_of(object, name));
}

std::int64_t integer_in(const OrderedJson& object, const char* name) {
    const OrderedJson& value = member_of(object, name);
    return value.is_number_integer() ? value.get<std::int64_t>() : 0;
}

std::vector<std::string> texts_in(const OrderedJson& object, const char* name) {
    std::vector<std::string> texts;
    for (const OrderedJson& item : member_of(object, name))
        texts.push_back(text_of(item));
    return texts;
}

}  // namespace

std::vector<std::string> stored_names(const apply::ObjectMap& objects, const char* kind) {
    std::vector<std::string> names;
    for (const auto& [name, object] : apply::objects_of(objects, *apply::find_catalog_kind(kind)))
        names.emplace_back(name);
    return names;
}

std::string Definition::statement() const {
    std::string text = concat("CREATE ALERT ", sql::quoted_if_needed(said.name), " AS ", said.query, " EVERY ",
                              record::format_duration(said.every_ms));
    if (said.for_ms > 0) text += " FOR " + record::format_duration(said.for_ms);
    return said.connection.empty() ? text : text + " TO " + sql::quoted_if_needed(said.connection);
}

bool Definition::is_visible(const sql::StreamScope& asker, const catalog::CatalogSnapshot& visible) const {
    const auto is_seen = [&visible](const std::string& name) { return visible.stream(name) || visible.flow(name); };
    return !asker.is_limited() || asker == scope || (!reads.empty() && std::ranges::all_of(reads, is_seen));
}

std::string encode_definition(const Definition& definition) {
    const sql::ChangeAlert& said = definition.said;
    const auto patterns = definition.scope.patterns();
    return json_text({{"name", said.name},
                      {"query", said.query},
                      {"every_ms", said.every_ms},
                      {"for_ms", said.for_ms},
                      {"connection", said.connection},
                      {"id", definition.id},
                      {"key", definition.key},
                      {"scope", std::vector(patterns.begin(), patterns.end())},
                      {"reads", definition.reads}});
}

Definition decode_definition(const Revised& stored) {
    const OrderedJson json = json_or_null(stored.text);
    Definition definition;
    definition.said.name = text_in(json, "name");
    definition.said.query = text_in(json, "query");
    definition.said.every_ms = integer_in(json, "every_ms");
    definition.said.for_ms = integer_in(json, "for_ms");
    definition.said.connection = text_in(json, "connection");
    definition.id = text_in(json, "id");
    definition.key = text_in(json, "key");
    definition.reads = texts_in(json, "reads");
    definition.revision = stored.revision;
    const std::vector<std::string> patterns = texts_in(json, "scope");
    if (patterns.empty()) return definition;
    if (const auto scope = sql::StreamScope::of(patterns))
        definition.scope = scope.value();
    else
        definition.said.query.clear();  // it fails, instead of running without a scope
    return definition;
}

std::vector<Definition> definitions_in(const apply::ObjectMap& objects) {
    std::vector<Definition> definitions;
    for (const std::string& name : stored_names(objects, definition_kind))
        definitions.push_back(decode_definition(find_object(objects, definition_kind, name)));
    return definitions;
}

std::string encode_silences(const Silences& silences) {
    OrderedJson json = OrderedJson::array();
    for (const auto& [object, until_ms] : silences)
        json.push_back({{"object", object}, {"until_ms", until_ms}});
    return json_text(json);
}

Silences decode_silences(std::string_view text) {
    Silences silences;
    for (const OrderedJson& one : json_or_null(text))
        silences[text_in(one, "object")] = integer_in(one, "until_ms");
    return silences;
}

std::int64_t silenced_until_ms(const Silences& silences, const std::string& object) {
    std::int64_t until_ms = 0;
    for (const auto& [silenced, end_ms] : silences)
        if (silenced.empty() || silenced == object) until_ms = std::max(until_ms, end_ms);
    return until_ms;
}

std::string encode_state(const State& state, bool with_pending) {
    OrderedJson instances = OrderedJson::array(), outbox = OrderedJson::array();
    for (const auto& [object, one] : state.instances) {
        if (!one.is_firing && !with_pending) continue;
        instances.push_back({{"object", object},
                             {"text", one.finding.text},
                             {"relation", one.finding.relation},
                             {"rows", one.finding.rows},
                             {"failure", one.finding.is_failure},
                             {"since_ms", one.since_ms},
                             {"firing", one.is_firing},
                             {"announced", one.is_announced}});
    }
    if (instances.empty() && state.resolved_ms == 0) return {};  // it never fired
    for (const Message& message : state.outbox)
        outbox.push_back({{"id", message.id}, {"body", message.body}, {"at_ms", message.at_ms}});
    return json_text({{"alert", state.alert},
                      {"connection", state.connection},
                      {"instances", instances},
                      {"outbox", outbox},
                      {"delivery_error", state.delivery_error},
                      {"resolved_ms", state.resolved_ms}});
}

State decode_state(std::string_view text) {
    const OrderedJson json = json_or_null(text);
    State state;
    state.alert = text_in(json, "alert");
    state.connection = text_in(json, "connection");
    state.delivery_error = text_in(json, "delivery_error");
    state.resolved_ms = integer_in(json, "resolved_ms");
    for (const OrderedJson& one : member_of(json, "instances")) {
        const auto is = [&one](const char* name) { return member_of(one, name) == true; };
        const Finding finding{text_in(one, "object"), text_in(one, "text"), text_in(one, "relation"),
                              text_in(one, "rows"), is("failure")};
        state.instances[finding.object] = {finding, integer_in(one, "since_ms"), is("firing"), is("announced")};
    }
    for (const OrderedJson& one : member_of(json, "outbox"))
        state.outbox.push_back({text_in(one, "id"), text_in(one, "body"), integer_in(one, "at_ms")});
    return state;
}

}  // namespace weir::alert
