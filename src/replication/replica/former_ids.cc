#include "replica/former_ids.h"

#include "record/identity.h"

#include <string_view>

namespace weir::replica {

namespace {

constexpr std::size_t hashes_max = 65'536;

}  // namespace

Status FormerIds::look_up(dedup::Index& index, const record::DecodedEvents& events, std::size_t begin,
                          std::vector<dedup::Index::Found>& found) {
    ids_.assign(found.size(), {});
    for (std::size_t i = 0; i < found.size(); i++) {
        const record::Slice id = events.key[begin + i];
        if (found[i].duplicate || !events.fingerprint[begin + i].has_key()) continue;
        typed_.clear();
        record::append_key(typed_, record::ColumnType::text,
                           std::string_view(events.columns.bytes).substr(id.offset, id.size));
        ids_[i] = record::fingerprint(key_, typed_);
    }
    TRY(index.look_up(ids_, former_));
    for (std::size_t i = 0; i < found.size(); i++)
        if (former_[i].duplicate && has_content(former_[i].place, events.fingerprint[begin + i].lo))
            found[i] = former_[i];
    return {};
}

// An event that cannot be read any more is none that could be lost: the new one is stored.
bool FormerIds::has_content(const dedup::Place& place, std::uint64_t content_hash) {
    const auto known = hashes_.find(place.packed);
    if (known != hashes_.end()) return known->second == content_hash;
    const auto event = stored_event_(place);
    const bool is_there = event && event.value();
    if (hashes_.size() >= hashes_max) hashes_.clear();
    const std::uint64_t hash = is_there ? record::content_hash(key_, *event.value()) : 0;
    hashes_.emplace(place.packed, hash);
    return hash == content_hash;
}

}  // namespace weir::replica
