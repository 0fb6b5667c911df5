// Tools take the sizes of topics from DescribeLogDirs.
#include "kafka/detail/broker.h"
#include "kafka/requests/readers.h"

#include <map>
#include <numeric>
#include <utility>

namespace weir::kafka {
namespace {

void write_log_dir(Writer& out, const Call& call, Tables& tables, std::vector<Topic<std::int32_t>> topics,
                   bool wants_all) {
    const auto visible = catalog::within(call.broker.parts.catalog.snapshot(), call.client->caller.streams);
    for (auto at = visible->streams.begin(); wants_all && at != visible->streams.end(); ++at) {
        topics.push_back(
            {at->value->name, std::vector<std::int32_t>(static_cast<std::size_t>(at->value->schema.partitions))});
        std::iota(topics.back().partitions.begin(), topics.back().partitions.end(), 0);
    }
    std::erase_if(topics, [&](const Topic<std::int32_t>& topic) { return visible->stream(topic.name) == nullptr; });
    out.code(Code::none);
    out.string("weir-data");  // a limited key must not learn the real path
    out.structs(topics, [&](const Topic<std::int32_t>& topic) {
        const ObjectId stream = visible->stream(topic.name)->id;
        std::map<std::int32_t, std::int64_t> sizes;
        for (const std::int32_t partition : topic.partitions)
            if (const auto stored = tables.partition(stream, partition)) sizes[partition] = stored.value()->bytes;
        out.string(topic.name);
        out.structs(sizes, [&out](const auto& size) {
            out.i32(size.first);
            out.i64(size.second);
            out.i64(0);          // lag
            out.boolean(false);  // it is not being moved here
        });
    });
    if (!out.since(4)) return;
    const Result<std::uint64_t> free_bytes = tables.disk.free_bytes(call.broker.home().data_dir());
    out.i64(-1);  // the size of the disk is not known
    out.i64(free_bytes ? static_cast<std::int64_t>(free_bytes.value()) : -1);
}

}  // namespace

Action read_describe_log_dirs(Reader& in) {
    const bool wants_all = in.is_null();
    return [wants_all, topics = in.topic_numbers()](const CallPtr& call) {
        call->broker.catch_up_and_read([=](Tables& tables, Freshness) {
            const Code code = call->check(Need::read);
            Writer out = call->response();
            if (out.since(3)) out.code(code);
            out.count(code == Code::none ? 1 : 0);
            if (code == Code::none) {
                write_log_dir(out, *call, tables, topics, wants_all);
                out.tags();
            }
            call->answer(std::move(out));
        });
    };
}

}  // namespace weir::kafka
