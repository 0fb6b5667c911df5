#include "flow/unmatched_events.h"

#include "base/check.h"
#include "base/wire.h"
#include "flow/follower.h"

#include <algorithm>
#include <cstring>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::string_view waiting_keys = "k", given_up_count = "n";

struct UnmatchedName {
    beu64 entry;
    beu32 partition;
    beu64 offset;
};
static_assert(sizeof(UnmatchedName) == 20);

std::string unmatched_name(const UnmatchedEvent& event) {
    return concat(bytes_of(beu64(event.entry.value)), bytes_of(beu32(static_cast<std::uint32_t>(event.partition))),
                  bytes_of(beu64(static_cast<std::uint64_t>(event.offset))));
}

std::string waiting_name(std::uint64_t key, std::string_view event_name = {}) {
    return concat(bytes_of(beu64(key)), event_name);
}

Result<UnmatchedEvent> read_unmatched(std::string_view name, std::string_view value) {
    Error malformed{Errc::corrupt, "an event without a partner is malformed in the state of its flow"};
    UnmatchedName place;
    if (name.size() != sizeof place) return malformed;
    std::memcpy(&place, name.data(), sizeof place);
    WireReader in(value);
    UnmatchedEvent event{.stream = ObjectId::from_packed(in.u64()),
                         .entry = LogIndex(place.entry),
                         .partition = static_cast<PartitionNo>(std::uint32_t{place.partition}),
                         .offset = static_cast<std::int64_t>(std::uint64_t{place.offset}),
                         .append_ms = in.i64(),
                         .event_time_ms = in.i64()};
    while (in.ok() && !in.at_end())
        event.missing.push_back({in.u64(), in.u64(), in.i64()});
    if (!in.ok()) return malformed;
    return event;
}

}  // namespace

Result<std::unique_ptr<UnmatchedEvents>> UnmatchedEvents::open(const stream::Timeline::Options& options,
                                                               stream::StateDrafts& drafts) {
    std::unique_ptr<UnmatchedEvents> made(new UnmatchedEvents(drafts));
    stream::Timeline::Options own = options;
    own.prefix = options.prefix + 'e';
    made->events_ = TRY(stream::Timeline::open(own, drafts));
    own.prefix = options.prefix + 'i';
    made->index_ = TRY(stream::Timeline::open(own, drafts));
    if (const auto count = TRY(made->index_->get_name(given_up_count, ""))) made->given_up_ = WireReader(*count).u64();
    return made;
}

Status UnmatchedEvents::keep(const UnmatchedEvent& event) {
    CHECK(!event.missing.empty());
    const std::string name = unmatched_name(event);
    std::string value;
    WireWriter out(value);
    out.u64(event.stream.packed());
    out.i64(event.append_ms);
    out.i64(event.event_time_ms);
    for (const MissingPartner& missing : event.missing) {
        out.u64(missing.path);
        out.u64(missing.key);
        out.i64(missing.until_ms);
        if (missing.until_ms == 0) continue;
        TRY(index_->put_name(waiting_keys, waiting_name(missing.key, name),
                             std::string_view(value).substr(value.size() - 8)));
    }
    TRY(events_->put_name("", name, value));
    has_news_ = true;
    while (events_->items() > unmatched_events_max || events_->bytes() + index_->bytes() > unmatched_bytes_max) {
        const auto oldest = TRY(events_->at_or_after_name("", ""));
        if (!oldest) return Error{Errc::corrupt, "the state of a flow counts events without a partner that it lacks"};
        TRY(erase(TRY(read_unmatched(oldest->name, oldest->value))));
        TRY(give_up(1));
    }
    TRY(spill_if_large(*index_, drafts_));
    return spill_if_large(*events_, drafts_);
}

Status UnmatchedEvents::erase(const UnmatchedEvent& event) {
    const std::string name = unmatched_name(event);
    for (const MissingPartner& missing : event.missing)
        if (missing.until_ms != 0) TRY(index_->erase_name(waiting_keys, waiting_name(missing.key, name)));
    TRY(events_->erase_name("", name));
    has_news_ = true;
    return {};
}

Status UnmatchedEvents::give_up(std::uint64_t count) {
    return count == 0 ? Status() : set_given_up(given_up_ + count);
}

Status UnmatchedEvents::set_given_up(std::uint64_t count) {
    given_up_ = count;
    has_news_ = true;
    std::string value;
    WireWriter(value).u64(count);
    TRY(count == 0 ? index_->erase_name(given_up_count, "") : index_->put_name(given_up_count, "", value));
    return {};
}

Status UnmatchedEvents::note_partner(std::uint64_t key) {
    const std::string first = waiting_name(key);
    const auto found = TRY(index_->at_or_after_name(waiting_keys, first));
    if (found && found->name.starts_with(first)) arrived_.insert(key);
    return {};
}

Result<std::vector<UnmatchedEvent>> UnmatchedEvents::take_due(std::int64_t append_ms) {
    const std::set<std::uint64_t> keys = std::exchange(arrived_, {});
    if (std::exchange(is_all_due_, false)) return take_if([](const UnmatchedEvent&) { return true; });
    std::set<std::string> names;
    for (const std::uint64_t key : keys) {
        // An event whose WAIT is over leaves the index here, so a key that changes often meets it only once.
        for (const std::string first = waiting_name(key);;) {
            const auto found = TRY(index_->at_or_after_name(waiting_keys, first));
            if (!found || !found->name.starts_with(first)) break;
            const std::string name(found->name);
            if (append_ms <= WireReader(found->value).i64()) names.insert(name.substr(first.size()));
            TRY(index_->erase_name(waiting_keys, name));
        }
    }
    std::vector<UnmatchedEvent> due;
    for (const std::string& name : names) {
        due.push_back(TRY(read_unmatched(name, TRY(events_->get_name("", name)).value_or(""))));
        TRY(erase(due.back()));
    }
    return due;
}

Status UnmatchedEvents::for_each(const OnEvent& on_event) {
    return events_->for_each_name("", "", [&](const stream::Timeline::Item& item) -> Result<bool> {
        return on_event(TRY(read_unmatched(item.name, item.value)));
    });
}

Result<std::vector<UnmatchedEvent>> UnmatchedEvents::select(const IsWanted& is_wanted) {
    std::vector<UnmatchedEvent> found;
    TRY(for_each([&](UnmatchedEvent&& event) {
        if (is_wanted(event)) found.push_back(std::move(event));
        return true;
    }));
    return found;
}

Result<std::vector<UnmatchedEvent>> UnmatchedEvents::take_if(const IsWanted& is_wanted) {
    std::vector<UnmatchedEvent> taken = TRY(select(is_wanted));
    for (const UnmatchedEvent& event : taken)
        TRY(erase(event));
    return taken;
}

Status UnmatchedEvents::forget(const log::Remove& removed) {
    TRY(take_if([&removed](const UnmatchedEvent& event) {
        if (event.stream != removed.stream || event.partition != removed.partition) return false;
        const auto range = std::ranges::upper_bound(removed.offsets, event.offset, {}, &log::OffsetRange::to);
        return range != removed.offsets.end() && range->from <= event.offset;
    }));
    return {};
}

Status UnmatchedEvents::clear() {
    TRY(events_->erase_all(""));
    TRY(index_->erase_all(waiting_keys));
    return set_given_up(0);
}

Status UnmatchedEvents::inherit(UnmatchedEvents& old, std::int64_t before_ms) {
    const auto is_inherited = [before_ms](const UnmatchedEvent& event) { return event.event_time_ms < before_ms; };
    TRY(take_if(is_inherited));
    TRY(set_given_up(before_ms == INT64_MAX ? old.given_up_ : std::max(given_up_, old.given_up_)));
    for (const UnmatchedEvent& event : TRY(old.select(is_inherited)))
        TRY(keep(event));
    return {};
}

Result<std::optional<KeptEvents>> UnmatchedEvents::take_news() {
    if (!std::exchange(has_news_, false)) return std::optional<KeptEvents>();
    KeptEvents kept{.count = static_cast<std::int64_t>(events_->items()),
                    .given_up = static_cast<std::int64_t>(given_up_)};
    TRY(for_each([&kept](UnmatchedEvent&& event) {
        const std::int64_t until_ms = std::ranges::min(event.missing, {}, &MissingPartner::until_ms).until_ms;
        kept.oldest.push_back({event.entry, event.stream, event.partition, event.offset, event.append_ms, until_ms});
        return kept.oldest.size() < record::omitted_events_max;
    }));
    return std::optional(std::move(kept));
}

}  // namespace weir::apply
