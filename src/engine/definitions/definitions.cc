#include "definitions/definitions.h"

namespace weir::apply {
namespace {

// Recurses as deep as a chain of flows is long.
void add_sources_first(ObjectId flow, std::map<ObjectId, const std::vector<ObjectId>*>& left,
                       std::vector<ObjectId>& order) {
    const auto taken = left.extract(flow);
    if (taken.empty()) return;
    for (const ObjectId source : *taken.mapped())
        add_sources_first(source, left, order);
    order.push_back(flow);
}

}  // namespace

Error name_taken(log::ObjectKind kind, const std::string& by, std::string_view wanted) {
    return {Errc::already_exists, concat(kind == log::ObjectKind::stream ? "a stream or table named " : "a view named ",
                                         by, " already exists", by == wanted ? "" : " (names are case-insensitive)")};
}

record::StreamPtr Definitions::root_stream(std::string_view name) const {
    if (name.empty()) return std::make_shared<const record::Stream>();
    record::StreamPtr found = source(name);
    if (found == nullptr || !found->view) return found;
    const ObjectId root = flow(found->name)->stream;
    if (root == found->id) return std::make_shared<const record::Stream>();
    for (const auto& one : streams)
        if (one.value->id == root) return one.value;
    return nullptr;
}

std::vector<ObjectId> sources_first(const std::map<ObjectId, const std::vector<ObjectId>*>& sources) {
    std::vector<ObjectId> order;
    for (auto left = sources; !left.empty();)
        add_sources_first(left.begin()->first, left, order);
    return order;
}

std::vector<ViewPtr> Definitions::flows_in_order() const {
    std::map<ObjectId, const std::vector<ObjectId>*> sources;
    std::map<ObjectId, ViewPtr> by_id;
    for (const auto& named : views) {
        sources.emplace(named.value->id, &named.value->sources);
        by_id.emplace(named.value->id, named.value);
    }
    std::vector<ViewPtr> flows;
    flows.reserve(by_id.size());
    for (const ObjectId id : sources_first(sources))
        flows.push_back(by_id.at(id));
    return flows;
}

}  // namespace weir::apply
