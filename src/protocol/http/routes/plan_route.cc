// GET /v1/definitions and POST /v1/plan: a shard's pipeline as SQL, and the steps that make it match a file.
#include "base/ascii.h"
#include "base/json_text.h"
#include "cluster/shard_calls.h"
#include "http/detail/call.h"
#include "http/detail/read_wait.h"
#include "http/detail/result_writer.h"
#include "record/json.h"
#include "statement/definitions.h"
#include "statement/plan.h"

#include <algorithm>
#include <iterator>
#include <optional>
#include <string>
#include <vector>

namespace weir::http {
namespace {

std::vector<std::string> names_between_commas(std::string_view list) {
    std::vector<std::string> names;
    while (!list.empty()) {
        const std::string_view name = list.substr(0, list.find(','));
        names.emplace_back(trimmed(name));
        list.remove_prefix(std::min(list.size(), name.size() + 1));
    }
    return names;
}

}  // namespace

Result<std::optional<ShardId>> other_shard_asked(const RouteContext& context, const Parameters& parameters) {
    const auto number = parse_unsigned(parameter(parameters, "shard").value_or("0"), UINT16_MAX);
    if (!number) return bad_input("shard must be the number of a shard, such as 0");
    const ShardId shard(static_cast<std::uint16_t>(*number));
    if (shard == context.parts.catalog.home().id()) return std::optional<ShardId>();
    if (cluster::Shards* shards = context.statements.shards) {
        TRY(shards->refresh());
        if (std::ranges::count(cluster::other_shards(*shards), shard) > 0) return std::optional(shard);
    }
    return make_error(Errc::not_found, "there is no shard ", *number, ": see `weir shard ls`");
}

Result<Answer> handle_definitions(const RouteContext& context, const Call&, const Parameters& parameters,
                                  Reply& reply) {
    TRY(check_known(parameters, {"shard", "name", "saved"}));
    if (const std::optional<ShardId> other = TRY(other_shard_asked(context, parameters))) {
        reply.pass_to(*other, true);
        return Answer();
    }
    TRY(statement::check_ready(context.statements));
    std::string list = "[";
    const std::string name(parameter(parameters, "name").value_or(""));
    std::vector<statement::Definition> all = TRY(statement::definitions_of(context.statements, name));
    if (!parameter(parameters, "saved") || TRY(flag_parameter(parameters, "saved")))
        std::ranges::move(statement::saved_definitions(context.statements, name), std::back_inserter(all));
    for (const statement::Definition& one : all)
        append_object(list,
                      {{"name", one.name},
                       {"kind", one.kind},
                       {"statement", one.statement},
                       JsonMember("warnings", RawJson{json_strings(one.warnings)}).only_if(!one.warnings.empty())});
    std::vector<std::string> connections;
    const auto present = context.parts.catalog.snapshot();
    for (const auto& one : apply::objects_of(*present->objects, *apply::find_catalog_kind(apply::connection_kind)))
        connections.emplace_back(one.first);
    return json_answer({{"definitions", RawJson{list + ']'}},
                        JsonMember("connections", RawJson{json_strings(connections)}).only_if(!connections.empty())});
}

Result<Answer> handle_plan(const RouteContext& context, const Call& call, const Parameters& parameters, Reply& reply) {
    TRY(check_known(parameters, {"shard", "allow_drop", "careful"}));
    if (const std::optional<ShardId> other = TRY(other_shard_asked(context, parameters))) {
        reply.pass_to(*other, true);
        return Answer();
    }
    if (!record::is_utf8(call.body)) return bad_input("the body must be SQL in UTF-8");
    const statement::PlanRequest request{
        call.body, names_between_commas(parameter(parameters, "allow_drop").value_or("")), call.query_deadline_us};
    auth::Caller caller = call.caller;
    if (parameter(parameters, "careful")) caller.careful = TRY(flag_parameter(parameters, "careful"));
    const auto steps = statement::make_plan(context.statements, caller, request);
    if (!steps) return steps.error().position < 0 ? refused(steps.error()) : refused(steps.error(), call.body);
    std::string list = "[";
    for (const statement::PlanStep& step : steps.value())
        append_object(
            list, {{"name", step.name},
                   {"kind", step.kind},
                   {"action", step.action},
                   {"statement", step.statement},
                   {"notes", RawJson{json_strings(step.notes)}},
                   JsonMember("doubts", RawJson{json_strings(texts_of(step.doubts))}).only_if(!step.doubts.empty()),
                   JsonMember("doubt_codes", RawJson{json_warning_codes(step.doubts)}).only_if(!step.doubts.empty()),
                   {"rows", step.rows},
                   {"notice", step.notice}});
    return json_answer({{"steps", RawJson{list + ']'}}});
}

}  // namespace weir::http
