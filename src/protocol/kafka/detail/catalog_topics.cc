#include "kafka/detail/catalog_topics.h"

#include "cluster/shard_calls.h"
#include "kafka/detail/broker.h"
#include "store/whole_match.h"

#include <algorithm>
#include <map>
#include <string_view>
#include <utility>

namespace weir::kafka {
namespace {

constexpr std::int64_t survey_pause_us = 2'000'000;

}  // namespace

void CatalogTopics::look() {
    std::shared_ptr<const catalog::CatalogSnapshot> names = broker_.parts.catalog.snapshot();
    std::set<ShardId> answering{broker_.home().id()};
    knows_all_ = !cluster::is_sharded(broker_.options.shards);
    // A survey of an earlier term can be older than what the groups have stored.
    const SurveyPtr& survey = broker_.last_survey();
    if (!knows_all_ && survey && survey->shards.at(broker_.home().id()).leadership.term == broker_.groups.term()) {
        names = survey->names;
        for (const auto& [id, shard] : survey->shards)
            if (shard.has_answered) answering.insert(id);
        knows_all_ = answering.size() == survey->shards.size();
    }
    if (names == names_ && answering == answering_) return;
    names_ = std::move(names);
    answering_ = std::move(answering);
    version_++;
}

std::uint64_t CatalogTopics::version() {
    look();
    return version_;
}

bool CatalogTopics::knows_all() {
    look();
    return knows_all_;
}

std::vector<log::GroupTopic> CatalogTopics::match(const log::ConsumerMember& member, const sql::StreamScope& scope) {
    look();
    store::WholeMatch pattern;
    if (!member.pattern.empty())
        if (auto compiled = store::compile_whole_match(member.pattern)) pattern = std::move(compiled).value();
    std::map<std::string_view, log::GroupTopic> by_name;
    for (const log::GroupTopic& before : member.streams) {
        if (answering_.contains(before.stream.shard) || !scope.has(before.name)) continue;
        if (std::ranges::binary_search(member.topics, before.name) || (pattern && pattern(before.name)))
            by_name.emplace(before.name, before);
    }
    const auto visible = catalog::within(names_, scope);
    const auto add = [&](std::string_view name, const record::StreamPtr& stream) {
        if (stream == nullptr || !answering_.contains(stream->id.shard)) return;
        by_name.insert_or_assign(
            name, log::GroupTopic{stream->id, stream->created_at_ms, std::string(name), stream->schema.partitions});
    };
    for (const std::string& name : member.topics)
        add(name, visible->stream(name));
    if (pattern)
        for (const auto& stream : visible->streams)
            if (pattern(stream.name)) add(stream.name, stream.value);
    std::vector<log::GroupTopic> streams;
    streams.reserve(by_name.size());
    for (auto& [name, stream] : by_name)
        streams.push_back(std::move(stream));
    std::ranges::sort(streams, {}, &log::GroupTopic::stream);
    return streams;
}

void CatalogTopics::survey_if_due() {
    if (!cluster::is_sharded(broker_.options.shards) || broker_.parts.clock.monotonic_us() < next_survey_us_) return;
    next_survey_us_ = INT64_MAX;
    broker_.survey(
        [this](const SurveyPtr&) { next_survey_us_ = broker_.parts.clock.monotonic_us() + survey_pause_us; });
}

}  // namespace weir::kafka
