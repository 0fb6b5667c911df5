// ListTransactions, DescribeTransactions and DescribeProducers (KIP-664).
#include "kafka/detail/broker.h"
#include "kafka/requests/readers.h"
#include "query/transactions.h"

#include <array>
#include <functional>
#include <map>
#include <memory>
#include <set>
#include <string>
#include <utility>
#include <vector>

namespace weir::kafka {
namespace {

// Kafka's names of log::Transaction::State, and then of two states that we do not have.
constexpr auto transaction_states =
    std::to_array<std::string_view>({"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit",
                                     "CompleteAbort", "PrepareEpochFence", "Dead"});

struct TransactionFilter {
    std::set<std::string_view> states;
    std::set<std::int64_t> producers;
    std::int64_t age_ms_min = -1;
};

struct ListedTransaction {
    std::string name;
    std::int64_t producer = 0;
    std::string_view state;
};

// `answer` runs on a thread that reads. Its reader is null unless the code is none.
void read_as_coordinator(const CallPtr& call, const std::function<void(Code, store::Reader*)>& answer) {
    call->broker.groups.coordinate([call, answer](Code code, Coordinator*) {
        call->broker.read([answer, code](Tables& tables) {
            if (code != Code::none) return answer(code, nullptr);
            const Result<store::Reader*> reader = tables.snapshot();
            if (reader) return answer(code, reader.value());
            tables.report(reader.error());
            answer(Code::coordinator_not_available, nullptr);
        });
    });
}

Status list_transactions(const Call& call, store::Reader& reader, const TransactionFilter& filter,
                         std::vector<ListedTransaction>& all) {
    const std::int64_t now_ms = call.broker.home().append_clock_ms();
    return reader.query_internal(
        "SELECT name, producer, state, started_at FROM main._transactions", [&](const std::vector<store::Value>& row) {
            const std::string_view state =
                transaction_states[static_cast<std::size_t>(row[2].integer) % transaction_states.size()];
            if (call.client->caller.groups.has(row[0].text) &&
                (filter.states.empty() || filter.states.contains(state)) &&
                (filter.producers.empty() || filter.producers.contains(row[1].integer)) &&
                (filter.age_ms_min < 0 || now_ms - row[3].integer > filter.age_ms_min))
                all.push_back({std::string(row[0].text), row[1].integer, state});
        });
}

void write_transaction(Writer& out, const std::map<ObjectId, std::string_view>& names, const log::Transaction& now) {
    out.string(now.name);
    out.string(now.producer < 0 ? "" : transaction_states[static_cast<std::size_t>(now.state)]);
    out.i32(now.timeout_ms);
    out.i64(now.state == log::Transaction::State::empty ? -1 : now.started_ms);
    out.i64(now.producer);
    out.i16(now.epoch);
    std::map<std::string_view, std::vector<std::int32_t>> topics;
    for (const log::GroupPartition& at : now.partitions)
        if (const auto name = names.find(at.stream); name != names.end()) topics[name->second].push_back(at.partition);
    out.structs(topics, [&out](const auto& topic) {
        out.string(topic.first);
        out.i32s(topic.second);
    });
}

void write_producers(Writer& out, const std::vector<log::StagedTransaction>& staged, const log::GroupPartition& at) {
    std::vector<const log::StagedTransaction*> writers;
    for (const log::StagedTransaction& one : staged)
        if (one.partitions.contains(at) && one.partitions.at(at).records > 0) writers.push_back(&one);
    out.structs(writers, [&](const log::StagedTransaction* one) {
        out.i64(one->producer);
        out.i32(one->epoch);
        out.i32(one->partitions.at(at).last_sequence);
        out.i64(one->started_ms);
        out.i32(-1);  // the coordinator's epoch, which only a marker has
        out.i64(one->partitions.at(at).base_offset);
    });
}

}  // namespace

Action read_list_transactions(Reader& in) {
    const auto filter = std::make_shared<TransactionFilter>();
    for (const std::string_view state : in.strings())
        filter->states.insert(state);
    for (const std::int64_t producer : in.array([&in] { return in.i64(); }))
        filter->producers.insert(producer);
    if (in.since(1)) filter->age_ms_min = in.i64();
    return [filter](const CallPtr& call) {
        read_as_coordinator(call, [call, filter](Code code, store::Reader* reader) {
            std::vector<ListedTransaction> all;
            if (reader != nullptr && !list_transactions(*call, *reader, *filter, all))
                code = Code::coordinator_not_available;
            Writer out = call->response();
            // Clients ask every node. During an election, an empty list from each would hide open transactions.
            const Leadership now = call->broker.options.leadership();
            const bool is_unsure =
                call->broker.home().id() == cluster::first_shard && (now.is_here || now.leader.empty());
            out.code(code != Code::not_coordinator ? code
                     : is_unsure                   ? Code::coordinator_load_in_progress
                                                   : Code::none);
            std::set<std::string_view> unknown = filter->states;
            for (const std::string_view state : transaction_states)
                unknown.erase(state);
            out.count(unknown.size());
            for (const std::string_view state : unknown)
                out.string(state);
            out.structs(all, [&out](const ListedTransaction& one) {
                out.string(one.name);
                out.i64(one.producer);
                out.string(one.state);
            });
            call->answer(std::move(out));
        });
    };
}

Action read_describe_transactions(Reader& in) {
    return [asked = in.strings()](const CallPtr& call) {
        read_as_coordinator(call, [call, asked](Code code, store::Reader* reader) {
            const auto present = call->names();
            std::map<ObjectId, std::string_view> names;
            for (const auto& stream : present->streams)
                if (call->client->caller.streams.has(stream.name)) names[stream.value->id] = stream.value->name;
            Writer out = call->response();
            out.structs(asked, [&](std::string_view name) {
                Code own = call->check_transaction(name, Need::any);
                if (own == Code::none) own = code;
                log::Transaction now{std::string(name)};
                if (own == Code::none) {
                    const Result<log::Transaction> stored = query::read_transaction(*reader, name);
                    if (stored) now = stored.value();
                    if (now.producer < 0)
                        own = stored ? Code::transactional_id_not_found : Code::coordinator_not_available;
                }
                out.code(own);
                write_transaction(out, names, now);
            });
            call->answer(std::move(out));
        });
    };
}

// It lists the producers that have staged records, which is what tools look for.
Action read_describe_producers(Reader& in) {
    return [topics = in.topic_numbers()](const CallPtr& call) {
        call->broker.catch_up_and_read([call, topics](Tables& tables, Freshness freshness) {
            const auto staged = tables.staged("records > ?1", 0);
            Code code = Broker::check_leader(call->broker.leadership(), -1);
            if (freshness != Freshness::current) code = Code::not_leader_or_follower;
            if (!staged) code = tables.report(staged.error());
            Writer out = call->response();
            out.structs(topics, [&](const Topic<std::int32_t>& topic) {
                const FoundTopic found = call->find_topic(topic.name, Need::any);
                out.string(topic.name);
                out.structs(topic.partitions, [&](std::int32_t partition) {
                    const Code own = found.code_at(partition) == Code::none ? code : found.code_at(partition);
                    out.i32(partition);
                    out.code(own);
                    out.string_or_null("");
                    own == Code::none ? write_producers(out, staged.value(), {found.stream->id, partition})
                                      : out.count(0);
                });
            });
            call->answer(std::move(out));
        });
    };
}

}  // namespace weir::kafka
