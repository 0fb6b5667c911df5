#include "kafka/detail/survey.h"

#include "base/wire.h"
#include "cluster/shard_calls.h"
#include "kafka/detail/broker.h"
#include "sql/statement.h"
#include "statement/other_shards.h"

#include <algorithm>
#include <array>
#include <chrono>
#include <utility>
#include <variant>
#include <vector>

namespace weir::kafka {
namespace {

constexpr std::chrono::milliseconds survey_catch_up_max{2'000};
constexpr std::chrono::milliseconds survey_patience{3'000};

void write_topics(WireWriter& out, const catalog::CatalogSnapshot& present) {
    for (const auto& stream : present.streams) {
        out.u64(stream.value->id.packed());
        out.i64(stream.value->created_at_ms);
        out.bytes(stream.name);
        out.bytes(stream.value->statement);
        const catalog::ViewPtr flow = present.flow(stream.name);
        out.u8(flow ? 1 : 0);
        if (!flow) continue;
        out.u8(static_cast<std::uint8_t>(flow->kind));
        out.bytes(flow->state.text());
        out.u32(static_cast<std::uint32_t>(flow->sources.size()));
        for (const ObjectId source : flow->sources)
            out.u64(source.packed());
    }
}

// Only new and changed statements are parsed.
Status read_topics(WireReader& in, const catalog::CatalogSnapshot& before, catalog::CatalogSnapshot& now) {
    while (!in.at_end()) {
        const ObjectId id = ObjectId::from_packed(in.u64());
        const std::int64_t created_at_ms = in.i64();
        const std::string name(in.bytes()), text(in.bytes());
        record::StreamPtr stream = before.stream(name);
        if (!stream || stream->id != id || stream->created_at_ms != created_at_ms || stream->statement != text) {
            const sql::Statement parsed = TRY(sql::parse(text));
            const auto* create = std::get_if<sql::CreateStream>(&parsed);
            if (create == nullptr) return statement::malformed_call();
            record::Stream made = sql::stream_of(*create, text);
            made.id = id;
            made.name = name;
            made.created_at_ms = created_at_ms;
            stream = std::make_shared<const record::Stream>(std::move(made));
        }
        now.streams.put(name, std::move(stream));
        if (in.u8() == 0) continue;
        catalog::ViewDefinition flow{id, name, {}, {}, {}};
        flow.kind = static_cast<apply::FlowKind>(in.u8());
        flow.state = TRY(apply::FlowState::parse(in.bytes()));
        for (std::uint32_t left = in.u32(); left > 0 && in.ok(); --left)
            flow.sources.push_back(ObjectId::from_packed(in.u64()));
        now.views.put(name, std::make_shared<const catalog::ViewDefinition>(std::move(flow)));
    }
    return in.ok() ? Status() : statement::malformed_call();
}

Result<Survey::Shard> read_survey(const Result<std::string>& answer, const Survey::Shard& before) {
    if (!answer) return answer.error();
    WireReader in(answer.value());
    Survey::Shard shard{true, {Term(in.u64()), false, std::string(in.bytes())}, in.u32(), before.names};
    const auto names = std::make_shared<catalog::CatalogSnapshot>();
    names->index = LogIndex(in.u64());
    if (in.u8() == 0) return shard;
    TRY(read_topics(in, *before.names, *names));
    shard.names = names;
    return shard;
}

}  // namespace

SurveyPtr take_survey(const Broker& broker, const SurveyPtr& previous) {
    cluster::Shards& shards = *broker.options.shards;
    const auto survey = std::make_shared<Survey>();
    std::vector<std::pair<ShardId, std::string>> asked;
    for (const ShardId id : cluster::other_shards(shards)) {
        Survey::Shard& shard = survey->shards[id];
        if (previous && previous->shards.contains(id)) shard = previous->shards.at(id);
        WireWriter out(asked.emplace_back(id, "").second);
        out.u32(shard.log);
        out.u64(shard.names->index.value);
    }
    const auto answers = cluster::ask_each(shards, cluster::ShardCall::topics, asked, survey_patience);
    for (std::size_t i = 0; i < asked.size(); ++i) {
        Survey::Shard& shard = survey->shards[asked[i].first];
        shard.has_answered = false;
        shard.leadership.leader.clear();
        if (Result<Survey::Shard> now = read_survey(answers[i], shard)) shard = std::move(now).value();
    }
    if (broker.home().ready()) (void)broker.home().catch_up(survey_catch_up_max);
    const auto own = broker.parts.catalog.snapshot();
    survey->shards[shards.own()] = {true, broker.options.leadership(), 0, own};
    const auto is_same = [](const auto& a, const auto& b) { return a.second.names == b.second.names; };
    if (previous && std::ranges::equal(previous->shards, survey->shards, is_same)) {
        survey->names = previous->names;
        return survey;
    }
    const auto all = std::make_shared<catalog::CatalogSnapshot>(*own);
    for (const auto& [id, shard] : survey->shards) {
        for (const auto& stream : shard.names->streams) {
            // A name that has moved to another shard is still among those of a silent one.
            if (id == shards.own() || (!shard.has_answered && statement::has_name(*all, stream.name))) continue;
            all->streams.put(stream.name, stream.value);
            if (catalog::ViewPtr flow = shard.names->flow(stream.name)) all->views.put(stream.name, std::move(flow));
        }
    }
    survey->names = all;
    return survey;
}

Result<std::string> answer_survey(const Broker& broker, std::string_view call) {
    shard::Handle& home = broker.home();
    if (!home.ready()) return home.not_ready();
    if (!TRY(home.catch_up(survey_catch_up_max))) return Error{Errc::recovering, "this node is behind its leader"};
    const auto present = broker.parts.catalog.snapshot();
    const Leadership now = broker.options.leadership();
    const std::uint32_t log = current_log(home.logs());
    WireReader in(call);
    const bool is_known = in.u32() == log && in.u64() == present->index.value;
    std::string answer;
    WireWriter out(answer);
    out.u64(now.term.value);
    out.bytes(now.leader);
    out.u32(log);
    out.u64(present->index.value);
    out.u8(is_known ? 0 : 1);
    if (!is_known) write_topics(out, *present);
    return answer;
}

}  // namespace weir::kafka
