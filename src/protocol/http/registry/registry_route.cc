// Confluent's Schema Registry API under /registry: addresses, roles and JSON. Every key may read, because serializers
// and deserializers both do.
#include "base/ascii.h"
#include "base/json_text.h"
#include "base/number_text.h"
#include "base/utf8.h"
#include "catalog/registry.h"
#include "http/detail/call.h"
#include "http/detail/json_object.h"
#include "http/detail/read_wait.h"
#include "statement/freshness.h"
#include "statement/schemas.h"

#include <algorithm>
#include <initializer_list>
#include <string>
#include <utility>
#include <vector>

namespace weir::http {
namespace {

using catalog::Registry, catalog::RegistryCode, catalog::RegistrySetting, catalog::SentSchema;

constexpr std::string_view registry_content_type = "application/vnd.schemaregistry.v1+json";
constexpr int registry_attempts_max = 100;  // each one is lost to another request, which has succeeded

std::string registry_numbers(const std::vector<std::int32_t>& numbers) {
    std::string out = "[";
    for (const std::int32_t number : numbers) {
        append_comma(out);
        append_integer(out, number);
    }
    return out + "]";
}

class RegistryCall {
  public:
    RegistryCall(const RouteContext& context, const Call& call, const Parameters& parameters, Registry& registry)
        : context_(context), call_(call), parameters_(parameters), registry_(registry) {}

    // The body of the answer.
    Result<std::string> run() {
        // A subject may contain %2F, so the path is divided before it is decoded.
        auto segments = path_segments(std::string_view(call_.path).substr(std::string_view("/registry").size()));
        if (!segments) return no_route();
        path_ = std::move(*segments);
        if (is("GET", {})) return std::string("{}");
        if (is("GET", {"contexts"})) return std::string(R"(["."])");
        if (is("GET", {"schemas", "types"})) return std::string(R"(["AVRO","JSON","PROTOBUF"])");
        if (is("GET", {"schemas"})) return list_schemas();
        if (is("GET", {"subjects"})) return list_subjects(0);
        if (is("GET", {"schemas", "ids", "*"})) return describe(TRY(registry_.schema(id_in_path())), "{");
        if (is("GET", {"schemas", "ids", "*", "schema"})) return text(TRY(registry_.schema(id_in_path())));
        if (is("GET", {"schemas", "ids", "*", "subjects"}) || is("GET", {"schemas", "ids", "*", "versions"})) {
            TRY(registry_.schema(id_in_path()));
            return path_[3] == "subjects" ? list_subjects(id_in_path()) : list_uses(id_in_path());
        }
        if (is("POST", {"compatibility", "subjects", "*", "versions"})) return test("");
        if (is("POST", {"compatibility", "subjects", "*", "versions", "*"})) return test(path_[4]);
        if (path_.size() >= 2 && path_[0] == "subjects") return on_subject(path_[1]);
        if (!path_.empty() && path_.size() <= 2 && path_[0] == "config")
            return on_setting(RegistrySetting::compatibility);
        if (!path_.empty() && path_.size() <= 2 && path_[0] == "mode") return on_setting(RegistrySetting::mode);
        return no_route();
    }

    // After run() has succeeded. Also if the version was there already: an earlier attempt may not have reached all
    // shards.
    std::optional<std::string> changed_subject() const {
        const bool changes = call_.method == "DELETE" || is("POST", {"subjects", "*", "versions"});
        return changes && path_.size() >= 2 && path_[0] == "subjects" ? std::optional(path_[1]) : std::nullopt;
    }

  private:
    Error no_route() {
        return registry_.refuse(RegistryCode::no_route,
                                concat("the registry has no ", call_.method, " ", cut_utf8(call_.path, 200)));
    }

    bool is(std::string_view method, std::initializer_list<std::string_view> pattern) const {
        return call_.route->method == method &&
               std::ranges::equal(pattern, path_,
                                  [](std::string_view a, std::string_view b) { return a == "*" || a == b; });
    }

    bool flag(std::string_view name) const { return same_text(parameter(parameters_, name).value_or(""), "true"); }
    std::int32_t id_in_path() const {
        return static_cast<std::int32_t>(parse_unsigned(path_[2], INT32_MAX).value_or(0));
    }

    Status may_change(bool needs_admin, std::string_view what) const {
        auth::Authenticator& keys = context_.statements.auth;
        TRY(needs_admin ? keys.check_role(call_.caller, auth::Role::admin, what)
                        : keys.check_sends(call_.caller, what));
        TRY(keys.check_changes(call_.caller, what));
        return statement::check_disk_space(context_.statements);
    }

    Result<Json> body() {
        auto json = read_json_object(call_.body, "the body must be a JSON object");
        return json ? std::move(json) : registry_.refuse(RegistryCode::bad_request, json.error().detail);
    }

    static std::string string_in(const Json& object, const char* name) {
        const auto at = object.find(name);
        return at != object.end() && at->is_string() ? at->get<std::string>() : std::string();
    }

    static std::int32_t number_in(const Json& object, const char* name) {
        const auto at = object.find(name);
        const std::int64_t number = at != object.end() && at->is_number_integer() ? at->get<std::int64_t>() : 0;
        return number == static_cast<std::int32_t>(number) ? static_cast<std::int32_t>(number) : 0;
    }

    Result<SentSchema> sent_schema() {
        const Json json = TRY(body());
        SentSchema sent{string_in(json, "schemaType"),
                        string_in(json, "schema"),
                        {},
                        std::max(number_in(json, "id"), 0),
                        std::max(number_in(json, "version"), 0)};
        // Its rules may be what encrypts a field, so they must not get lost.
        if (const auto rules = json.find("ruleSet"); rules != json.end() && !rules->empty())
            return registry_.refuse(RegistryCode::invalid_schema, "ruleSet is not supported");
        if (const auto list = json.find("references"); list != json.end()) {
            for (const Json& one : *list) {
                sent.references.push_back(
                    {string_in(one, "name"), string_in(one, "subject"), number_in(one, "version")});
                if (sent.references.back().name.size() > limits::kib)
                    return registry_.refuse(RegistryCode::invalid_schema,
                                            "the name of a reference is limited to 1 KiB");
            }
        }
        return sent;
    }

    Result<std::string> text(const apply::StoredSchema& stored) const {
        return registry_.text_of(stored, parameter(parameters_, "format") == "serialized");
    }

    // `out`: an object that has begun.
    Result<std::string> describe(const apply::StoredSchema& stored, std::string out) const {
        if (stored.type != schemas::Type::avro) append_member(out, "schemaType", schemas::name_of(stored.type));
        if (!stored.references.empty()) {
            append_name(out, "references");
            out += '[';
            for (const apply::SchemaReference& one : stored.references)
                append_object(out, {{"name", one.name}, {"subject", one.subject}, {"version", one.version}});
            out += ']';
        }
        append_member(out, "schema", TRY(text(stored)));
        return out + '}';
    }

    Result<std::string> describe(const std::string& name, const apply::SubjectVersion& version) {
        std::string out = "{";
        append_members(out, {{"subject", name}, {"version", version.version}, {"id", version.id}});
        return describe(TRY(registry_.schema_of(version)), std::move(out));
    }

    Registry::Subjects chosen_subjects() const {
        Registry::Subjects chosen = registry_.subjects(flag("deleted"));
        std::string_view prefix = parameter(parameters_, "subjectPrefix").value_or("");
        if (prefix.starts_with(":*:")) prefix.remove_prefix(3);  // all contexts; there is one
        std::erase_if(chosen, [prefix](const auto& one) { return !one.first.starts_with(prefix); });
        return chosen;
    }

    // `id` 0: all of them.
    std::string list_subjects(std::int32_t id) const {
        std::vector<std::string> names;
        for (const auto& [name, subject] : chosen_subjects())
            if (id == 0 || std::ranges::count(subject.versions, id, &apply::SubjectVersion::id) > 0)
                names.push_back(name);
        return json_strings(names);
    }

    std::string list_uses(std::int32_t id) const {
        std::string out = "[";
        for (const auto& [name, subject] : chosen_subjects())
            for (const apply::SubjectVersion& version : subject.versions)
                if (version.id == id) append_object(out, {{"subject", name}, {"version", version.version}});
        return out + "]";
    }

    Result<std::string> list_schemas() {
        std::string out = "[";
        for (const auto& [name, subject] : chosen_subjects()) {
            for (const apply::SubjectVersion& version : subject.versions) {
                if (flag("latestOnly") && &version != &subject.versions.back()) continue;
                append_comma(out);
                out += TRY(describe(name, version));
                if (out.size() > 20 * limits::mib)
                    return registry_.refuse(RegistryCode::too_large,
                                            "the list is too long; add subjectPrefix or latestOnly");
            }
        }
        return out + "]";
    }

    Result<std::string> test(std::string_view which) {
        const std::vector<std::string> found = TRY(registry_.test(path_[2], TRY(sent_schema()), which));
        return json_object({{"is_compatible", found.empty()},
                            JsonMember("messages", RawJson{json_strings(found)}).only_if(flag("verbose"))});
    }

    Result<std::string> on_subject(const std::string& name) {
        const bool with_deleted = flag("deleted");
        if (is("POST", {"*", "*"}))
            return describe(name, TRY(registry_.look_up(name, TRY(sent_schema()), with_deleted)));
        if (is("POST", {"*", "*", "versions"})) {
            TRY(may_change(false, "registering a schema"));
            const apply::SubjectVersion added = TRY(registry_.add(name, TRY(sent_schema()), call_.caller.owner()));
            return concat("{\"id\":", added.id, "}");
        }
        if (is("DELETE", {"*", "*"}) || is("DELETE", {"*", "*", "versions", "*"})) {
            TRY(may_change(true, "deleting a schema"));
            const bool is_whole = path_.size() == 2;
            const auto removed = TRY(registry_.remove(name, is_whole ? "" : path_[3], flag("permanent")));
            return is_whole ? registry_numbers(removed) : std::to_string(removed.front());
        }
        if (is("GET", {"*", "*", "versions"})) {
            const apply::Subject subject = TRY(registry_.subject(name, with_deleted));
            std::vector<std::int32_t> numbers(subject.versions.size());
            std::ranges::transform(subject.versions, numbers.begin(), &apply::SubjectVersion::version);
            return registry_numbers(numbers);
        }
        const bool wants_text = is("GET", {"*", "*", "versions", "*", "schema"});
        const bool wants_users = is("GET", {"*", "*", "versions", "*", "referencedby"});
        if (!wants_text && !wants_users && !is("GET", {"*", "*", "versions", "*"})) return no_route();
        const apply::SubjectVersion version = TRY(registry_.version(name, path_[3], with_deleted));
        if (wants_users) return registry_numbers(registry_.ids_referring_to(name, version.version));
        return wants_text ? text(TRY(registry_.schema_of(version))) : describe(name, version);
    }

    Result<std::string> on_setting(RegistrySetting which) {
        const std::string_view method = call_.route->method;
        if (method == "POST") return no_route();
        const std::string name = path_.size() == 2 ? path_[1] : "";
        const bool is_mode = which == RegistrySetting::mode;
        if (method != "GET") TRY(may_change(true, "changing the registry's settings"));
        if (method != "GET" && name.empty())
            TRY(context_.statements.auth.check_unlimited(call_.caller, "the settings of all subjects"));
        const char* const sent_name = is_mode ? "mode" : "compatibility";
        if (method == "PUT") {
            const std::string value = string_in(TRY(body()), sent_name);
            TRY(registry_.set(name, which, value));
            return json_object({{sent_name, value}});
        }
        const std::string value = TRY(registry_.setting(name, which, flag("defaultToGlobal")));
        if (method == "DELETE") TRY(registry_.set(name, which, std::nullopt));
        return json_object({{is_mode ? "mode" : "compatibilityLevel", value}});
    }

    const RouteContext& context_;
    const Call& call_;
    const Parameters& parameters_;
    Registry& registry_;
    std::vector<std::string> path_;  // after /registry
};

Answer registry_refusal(const Error& error, RegistryCode code) {
    const Problem problem = problem_of(error);
    int number = static_cast<int>(code);
    Answer answer{.status = number < 1000 ? number : number / 100, .content_type = registry_content_type};
    if (code == RegistryCode::none) {
        answer.status = error.code == Errc::conflict ? 503 : problem.status;  // to clients, 409 means "incompatible"
        number = answer.status * 100 + 1;
        if (answer.status == 503) answer.headers = "Retry-After: 1\r\n";
    }
    answer.body = json_object({{"error_code", number}, {"message", error.detail}}) + '\n';
    return answer;
}

}  // namespace

Result<Answer> handle_registry(const RouteContext& context, const Call& call, const Parameters& parameters, Reply&) {
    if (const Status ready = statement::check_ready(context.statements); !ready)
        return registry_refusal(ready.error(), RegistryCode::none);
    catalog::Catalog& names = context.parts.catalog;
    const bool seen = wait_for_own_writes(context, call, names.home());
    for (int attempt = 1;; ++attempt) {
        Registry registry(names, call.caller.streams);
        RegistryCall served(context, call, parameters, registry);
        Result<std::string> body = served.run();
        if (const auto subject = body ? served.changed_subject() : std::nullopt)
            if (const Status spread = statement::spread_schemas(context.statements, *subject); !spread)
                return registry_refusal(spread.error(), RegistryCode::none);
        if (body) return Answer{.content_type = registry_content_type, .body = std::move(body).value()};
        // Deserializers give up at a 404, so only a node that is up to date may say that something is missing.
        const RegistryCode code = registry.code();
        const bool is_missing =
            code == RegistryCode::no_subject || code == RegistryCode::no_version || code == RegistryCode::no_schema;
        if (is_missing && (!seen || !statement::catch_up_with_leader(context.statements).is_current()))
            return registry_refusal({Errc::overloaded, "this node is behind the log; try again"}, RegistryCode::none);
        if (body.error().code != Errc::conflict || attempt == registry_attempts_max)
            return registry_refusal(body.error(), code);
        (void)catch_up_with_leader(context);
    }
}

}  // namespace weir::http
