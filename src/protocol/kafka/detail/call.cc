#include "kafka/detail/call.h"

#include "auth/activity.h"
#include "base/check.h"
#include "base/text.h"
#include "kafka/detail/broker.h"
#include "log/groups.h"

#include <algorithm>

namespace weir::kafka {

void Call::drop_body() {
    header.client_id = {};
    std::string().swap(body);
    memory.resize(0);
}

std::shared_ptr<const catalog::CatalogSnapshot> Call::names() const {
    return survey ? survey->names : broker.parts.catalog.snapshot();
}

std::map<ShardId, Brokers> Call::brokers_by_shard() const {
    std::map<ShardId, Brokers> all{{broker.home().id(), broker.brokers(*client)}};
    if (!survey) return all;
    const auto states = broker.options.shards->states();
    for (const auto& [id, shard] : survey->shards) {
        const auto state = std::ranges::find(*states, id, &cluster::ShardState::id);
        all.emplace(id, state == states->end() ? Brokers() : broker.brokers(*client, state->cluster, shard.leadership));
    }
    return all;
}

void Call::survey_again() {
    if (survey) survey = take_survey(broker, survey);
}

Code Call::check(Need need) const {
    const auth::Caller& caller = client->caller;
    const auto has = [&](auth::Role role) { return broker.auth.check_role(caller, role, header.api->name); };
    const Status allowed = need == Need::any     ? broker.auth.check_any_role(caller, header.api->name)
                           : need == Need::send  ? broker.auth.check_sends(caller, header.api->name)
                           : need == Need::read  ? has(auth::Role::reader)
                           : need == Need::write ? has(auth::Role::writer)
                                                 : has(auth::Role::admin);
    return allowed ? Code::none : Code::cluster_authorization_failed;
}

Code Call::check_topic(std::string_view name, Need need) const {
    const bool may = check(need) == Code::none && broker.auth.check_stream(client->caller, name, header.api->name);
    return may ? Code::none : Code::topic_authorization_failed;
}

bool Call::sees(std::string_view name) const {
    const sql::StreamScope& scope = client->caller.streams;
    if (!scope.has(name)) return false;
    if (!scope.is_limited()) return true;
    const auto present = names();
    const record::StreamPtr stream = present->stream(name);
    return !stream || !stream->is_derived || catalog::within(present, scope)->stream(name) != nullptr;
}

FoundTopic Call::find_topic(std::string_view name, Need need) const {
    if (const Code code = check_topic(name, need); code != Code::none) return {code};
    const auto present = names();
    if (record::StreamPtr stream = present->stream(name)) {
        if (!sees(name)) return {Code::unknown_topic_or_partition};
        const catalog::ViewPtr flow = need == Need::read && stream->is_derived ? present->flow(name) : nullptr;
        if (flow != nullptr && flow->state.is_building()) return {Code::leader_not_available};
        return {Code::none, std::move(stream)};
    }
    if (cluster::is_sharded(broker.options.shards)) {
        const auto directory = broker.options.shards->directory();
        const auto* owner = directory->owner(name);
        if (owner != nullptr && !survey && owner->shard != broker.home().id()) return {Code::not_leader_or_follower};
        if (owner != nullptr && survey && survey->is_silent(owner->shard)) return {Code::leader_not_available};
    }
    return {broker.home().ready() ? Code::unknown_topic_or_partition : Code::leader_not_available};
}

Code Call::check_group(std::string_view name, Need need) const {
    if (check(need) != Code::none || !broker.auth.check_group(client->caller, name, header.api->name))
        return Code::group_authorization_failed;
    return log::check_group_name(name) ? Code::none : Code::invalid_group_id;
}

Code Call::check_transaction(std::string_view name, Need need) const {
    if (check(need) != Code::none || !broker.auth.check_group(client->caller, name, header.api->name))
        return Code::transactional_id_authorization_failed;
    return log::check_group_name(name) ? Code::none : Code::invalid_request;
}

void Call::audit(std::string_view action, std::string_view object, std::string_view detail) const {
    broker.auth.activity().note_change(client->caller, action, printable(object),
                                       detail.empty() ? concat("Kafka ", header.api->name) : std::string(detail));
}

Writer Call::response(ThrottleSince throttle) const {
    Writer out(header.is_offered() ? header.version : std::int16_t{0}, header.is_flexible());
    out.i32(0);  // the size, once it is known
    out.i32(header.correlation_id);
    // A client reads this response before it knows which versions it may use.
    if (header.api->key != Key::api_versions) out.tags();
    if (out.since(static_cast<int>(throttle))) out.i32(throttle_ms);
    return out;
}

void Call::answer(Writer&& out, Response::Then then, std::vector<Piece> before) {
    out.tags();
    Response response{std::move(before), then};
    response.pieces.push_back({out.take()});
    std::size_t bytes = 0;
    for (const Piece& piece : response.pieces)
        bytes += piece.bytes.size() + piece.then_from_file.bytes;
    if (!out.ok() || bytes > response_bytes_max)
        return hang_up(concat("the response to ", header.api->name, " would be too large"));
    const be32 size(static_cast<std::int32_t>(bytes - sizeof(be32)));
    std::ranges::copy(bytes_of(size), response.pieces.front().bytes.begin());
    end(std::move(response));
}

void Call::end(Response response) {
    CHECK(deliver_ != nullptr);
    std::exchange(deliver_, nullptr)(std::move(response));
}

}  // namespace weir::kafka
