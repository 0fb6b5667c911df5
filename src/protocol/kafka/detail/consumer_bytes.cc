#include "kafka/detail/consumer_bytes.h"

#include <utility>

namespace weir::kafka {
namespace {

template <class List, class Write>
std::string consumer_bytes(const List& list, const Write& write) {
    Writer out(0, false);
    out.i16(0);
    out.structs(list, [&](const auto& element) { write(out, element); });
    out.bytes("");
    return out.take();
}

}  // namespace

std::optional<std::vector<std::string_view>> subscribed_topics(std::string_view subscription) {
    Reader in(subscription, 0, false);
    in.i16();
    std::vector<std::string_view> names = in.strings();
    return in.ok() ? std::optional(std::move(names)) : std::nullopt;
}

NamedPartitions owned_partitions(std::string_view subscription) {
    Reader in(subscription, 0, false);
    if (in.i16() < 1) return {};
    in.strings();
    in.bytes();
    NamedPartitions topics = in.topic_numbers();
    if (!in.ok()) topics.clear();
    return topics;
}

std::optional<NamedPartitions> assigned_partitions(std::string_view assignment) {
    Reader in(assignment, 0, false);
    in.i16();
    NamedPartitions topics = in.topic_numbers();
    return in.ok() ? std::optional(std::move(topics)) : std::nullopt;
}

bool has_user_data(std::string_view assignment) {
    Reader in(assignment, 0, false);
    in.i16();
    in.topic_numbers();
    return !in.bytes().empty();
}

std::string subscription_bytes(const std::vector<std::string_view>& topics) {
    return consumer_bytes(topics, [](Writer& out, std::string_view name) { out.string(name); });
}

std::string assignment_bytes(const NamedPartitions& topics) {
    return consumer_bytes(topics, [](Writer& out, const Topic<std::int32_t>& topic) {
        out.string(topic.name);
        out.i32s(topic.partitions);
    });
}

}  // namespace weir::kafka
