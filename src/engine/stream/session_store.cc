#include "stream/detail/session_store.h"

#include "base/wire.h"
#include "stream/detail/time.h"

#include <algorithm>
#include <optional>
#include <utility>
#include <xxhash.h>

namespace weir::stream::detail {

namespace {

Error malformed_session() {
    return {Errc::corrupt, "a session's state does not match the view's definition"};
}

}  // namespace

Status SessionStore::open(StateReader& state) {
    sessions_ = TRY(timelines_.open('s', state));
    closing_ = TRY(timelines_.open('c', state));
    due_ = TRY(timelines_.open('r', state));
    if (std::ranges::count(layout_.aggregates, Shape::distinct, &PlannedAggregate::shape) > 0)
        values_ = TRY(timelines_.open('v', state));
    if (plan_.keep_ms >= 0) kept_ = TRY(timelines_.open('k', state));
    return find_first_ends();
}

std::int64_t SessionStore::end_of(std::int64_t last_ms) const {
    return saturating_add(last_ms, plan_.session_gap_ms);
}

std::uint64_t SessionStore::bytes() const {
    return sessions_->bytes() + closing_->bytes() + (values_ == nullptr ? 0 : values_->bytes());
}

void SessionStore::encode(const Session& session, std::string& out) const {
    WireWriter writer(out);
    writer.i64(session.last_ms);
    writer.i64(session.listed_ms);
    writer.u64(session.id);
    writer.u64(session.set);
    for (const std::uint64_t word : session.accumulators.words)
        writer.u64(word);
    for (const std::string& text : session.accumulators.texts)
        writer.bytes(text);
}

Status SessionStore::decode(std::int64_t start_ms, std::string_view stored, Session& session) const {
    WireReader reader(stored);
    session.start_ms = start_ms;
    session.last_ms = reader.i64();
    session.listed_ms = reader.i64();
    session.id = reader.u64();
    session.set = reader.u64();
    session.accumulators.words.resize(layout_.words);
    session.accumulators.texts.resize(layout_.texts);
    for (std::uint64_t& word : session.accumulators.words)
        word = reader.u64();
    for (std::string& text : session.accumulators.texts)
        text.assign(reader.bytes());
    if (!reader.ok() || !reader.at_end() || !is_sound(layout_, session.accumulators.view())) return malformed_session();
    return {};
}

// ---- Adding

Status SessionStore::add(const SessionRun& run) {
    session_.start_ms = session_.listed_ms = run.first_ms;
    session_.last_ms = run.last_ms;
    session_.id = session_.set = 0;
    session_.accumulators.words.assign(run.accumulators.words, run.accumulators.words + layout_.words);
    session_.accumulators.texts.assign(run.accumulators.texts, run.accumulators.texts + layout_.texts);
    const bool writes_changes = plan_.emit == Emit::changes;
    // From the latest session that the run reaches to the earliest.
    for (bool keeps_start = false; !keeps_start;) {
        const std::optional<Timeline::Item> item = TRY(sessions_->at_or_before(run.key, {end_of(run.last_ms), 0}));
        if (!item) break;
        TRY(decode(item->moment.time_ms, item->value, other_));
        if (end_of(other_.last_ms) < run.first_ms) break;
        keeps_start = other_.start_ms <= run.first_ms;
        if (!keeps_start) {
            TRY(sessions_->erase(run.key, {other_.start_ms, 0}));
            // Also a row that was never taken: after a crash the table may have it from the process before.
            if (writes_changes) TRY(make_due(run.key, other_.start_ms, other_.id, nullptr));
        }
        TRY(absorb(other_));
    }
    if (session_.id == 0) {
        session_.id = ++last_id;
        session_.listed_ms = session_.last_ms;
        TRY(list(run.key, session_));
    }
    TRY(count_values(run.values));
    bytes_.clear();
    encode(session_, bytes_);
    TRY(sessions_->put(run.key, {session_.start_ms, 0}, bytes_));
    return writes_changes ? make_due(run.key, session_.start_ms, session_.id, &session_) : Status();
}

// The earlier session's id stays, so that a row has one place among those that are due.
Status SessionStore::absorb(Session& other) {
    if (session_.id != 0) TRY(closing_->erase({}, {end_of(session_.listed_ms), session_.id}));
    session_.id = other.id;
    session_.listed_ms = other.listed_ms;
    session_.start_ms = std::min(session_.start_ms, other.start_ms);
    session_.last_ms = std::max(session_.last_ms, other.last_ms);
    TRY(merge_sets(other));
    merge_aggregates(layout_, other.accumulators.view(), session_.accumulators.view(), merged_);
    std::swap(session_.accumulators, merged_);
    return {};
}

std::uint64_t SessionStore::set_size(const Session& session) const {
    std::uint64_t size = 0;
    for (const PlannedAggregate& aggregate : layout_.aggregates)
        size += aggregate.shape == Shape::distinct ? session.accumulators.words[aggregate.word] : 0;
    return size;
}

// The smaller set moves into the larger. Afterwards the counts of the two sessions add up.
Status SessionStore::merge_sets(Session& other) {
    if (other.set == 0) return {};
    if (set_size(session_) < set_size(other)) std::swap(session_.set, other.set);
    if (other.set == 0) return {};
    const le64 from(other.set), to(session_.set);
    for (;;) {
        const std::optional<Timeline::Item> item = TRY(values_->at_or_after(bytes_of(from), first_moment));
        if (!item) return {};
        const Moment hash = item->moment;
        const le16 aggregate(WireReader(item->value).u16());
        if (aggregate >= layout_.aggregates.size()) return malformed_session();
        TRY(values_->erase(bytes_of(from), hash));
        if (!TRY(values_->put(bytes_of(to), hash, bytes_of(aggregate))))
            --other.accumulators.words[layout_.aggregates[aggregate].word];
        TRY(timelines_.step());
    }
}

Status SessionStore::count_values(std::span<const SessionValue> values) {
    if (!values.empty() && session_.set == 0) session_.set = ++last_id;
    const le64 set(session_.set);
    for (const SessionValue& value : values) {
        if (TRY(values_->put(bytes_of(set), value.hash, bytes_of(le16(value.aggregate)))))
            ++session_.accumulators.words[layout_.aggregates[value.aggregate].word];
    }
    return {};
}

Status SessionStore::list(std::string_view key, const Session& session) {
    first_open_end_ms_ = std::min(first_open_end_ms_, end_of(session.listed_ms));
    TRY(closing_->put({}, {end_of(session.listed_ms), session.id}, key));
    return {};
}

// ---- Closing

// Reads the session with the first listed end into `session_` and `key_`, and takes it off that list. False: it has
// grown since, and is listed again.
Result<bool> SessionStore::settle_first() {
    const std::optional<Timeline::Item> first = TRY(closing_->at_or_after({}, first_moment));
    if (!first) return malformed_session();
    const Moment listed = first->moment;
    key_.assign(first->value);
    TRY(closing_->erase({}, listed));
    // No other session of the group starts between its start and its end.
    const std::optional<Timeline::Item> item = TRY(sessions_->at_or_before(key_, {listed.time_ms, 0}));
    if (!item) return malformed_session();
    TRY(decode(item->moment.time_ms, item->value, session_));
    if (session_.id != listed.tie) return malformed_session();
    if (end_of(session_.last_ms) == listed.time_ms) return true;
    session_.listed_ms = session_.last_ms;
    bytes_.clear();
    encode(session_, bytes_);
    TRY(sessions_->put(key_, {session_.start_ms, 0}, bytes_));
    TRY(list(key_, session_));
    return false;
}

// The one that settle_first() has read.
Status SessionStore::close_first() {
    TRY(sessions_->erase(key_, {session_.start_ms, 0}));
    if (session_.set != 0) TRY(values_->erase_all(bytes_of(le64(session_.set))));
    if (plan_.emit == Emit::final_rows) TRY(make_due(key_, session_.start_ms, session_.id, &session_));
    if (kept_ == nullptr) return {};
    bytes_.assign(bytes_of(lei64(session_.start_ms))).append(key_);
    TRY(kept_->put({}, {end_of(session_.last_ms), session_.id}, bytes_));
    return {};
}

Result<std::int64_t> SessionStore::close_before(std::int64_t time_ms) {
    std::int64_t latest_ms = INT64_MIN;
    // A merge may have taken the first listed end away.
    if (first_open_end_ms_ < time_ms) TRY(find_first_ends());
    while (first_open_end_ms_ < time_ms) {
        if (TRY(settle_first())) {
            latest_ms = end_of(session_.last_ms);
            TRY(close_first());
        }
        TRY(find_first_ends());
        TRY(timelines_.step());
    }
    return latest_ms;
}

Result<std::int64_t> SessionStore::close_oldest() {
    while (!TRY(settle_first()))
        TRY(timelines_.step());
    const std::int64_t end_ms = end_of(session_.last_ms);
    TRY(close_first());
    TRY(find_first_ends());
    TRY(close_before(saturating_add(end_ms, 1)));
    TRY(timelines_.step());
    return end_ms;
}

Status SessionStore::remove_rows_before(std::int64_t time_ms) {
    while (first_kept_end_ms_ < time_ms) {
        const std::optional<Timeline::Item> item = TRY(kept_->at_or_after({}, first_moment));
        if (!item || item->value.size() < sizeof(lei64)) return malformed_session();
        const Moment moment = item->moment;
        TRY(make_due(item->value.substr(sizeof(lei64)), WireReader(item->value).i64(), moment.tie, nullptr));
        TRY(kept_->erase({}, moment));
        TRY(find_first_ends());
        TRY(timelines_.step());
    }
    return {};
}

Status SessionStore::erase_open(const std::function<Result<bool>(const std::string& row_key)>& on_session) {
    TRY(sessions_->walk_keys("", [&](const std::string& key) -> Status {
        for (auto item = TRY(sessions_->at_or_after(key, first_moment)); item;
             item = TRY(sessions_->at_or_after(key, {session_.start_ms, 1}))) {
            TRY(decode(item->moment.time_ms, item->value, session_));
            if (!TRY(on_session(row_key_from(session_.start_ms) + key))) continue;
            TRY(sessions_->erase(key, {session_.start_ms, 0}));
            TRY(closing_->erase({}, {end_of(session_.listed_ms), session_.id}));
            if (session_.set != 0) TRY(values_->erase_all(bytes_of(le64(session_.set))));
        }
        return timelines_.step();
    }));
    return find_first_ends();
}

Status SessionStore::erase_kept(const IsErased& is_erased) {
    if (kept_ == nullptr) return {};
    TRY(kept_->take_if({}, [&is_erased](const Timeline::Item& item) {
        WireReader in(item.value);
        const std::int64_t start_ms = in.i64();
        return is_erased(row_key_from(start_ms).append(in.take(in.left())));
    }));
    return find_first_ends();
}

Status SessionStore::find_first_ends() {
    first_open_end_ms_ = TRY(closing_->first_time_ms());
    if (kept_ != nullptr) first_kept_end_ms_ = TRY(kept_->first_time_ms());
    return {};
}

// ---- Rows

Status SessionStore::make_due(std::string_view key, std::int64_t start_ms, std::uint64_t id, const Session* session) {
    bytes_.clear();
    WireWriter(bytes_).bytes(key);
    if (session != nullptr) encode(*session, bytes_);
    TRY(due_->put({}, {start_ms, id}, bytes_));
    return {};
}

// The timeline has the rows of one start by their ids, so they are sorted by the hashes of their keys first.
Status SessionStore::for_each_due(const OnDue& on_due) {
    std::vector<std::pair<std::uint64_t, std::uint64_t>> hashes_and_ids;
    for (std::optional<Timeline::Item> first = TRY(due_->at_or_after({}, first_moment)); first;) {
        const Moment from = first->moment;
        hashes_and_ids.clear();
        TRY(due_->for_each({}, from, [&](const Timeline::Item& item) -> Result<bool> {
            if (item.moment.time_ms != from.time_ms) return false;
            const std::string_view key = WireReader(item.value).bytes();
            hashes_and_ids.emplace_back(XXH3_64bits(key.data(), key.size()), item.moment.tie);
            return true;
        }));
        std::ranges::sort(hashes_and_ids);
        for (const auto& [hash, id] : hashes_and_ids) {
            const std::optional<Timeline::Item> item = TRY(due_->at_or_after({}, {from.time_ms, id}));
            WireReader reader(item ? item->value : "");
            const std::string_view key = reader.bytes();
            if (!reader.ok()) return malformed_session();
            const bool is_gone = reader.at_end();
            if (!is_gone) TRY(decode(from.time_ms, reader.take(reader.left()), other_));
            TRY(on_due(from.time_ms, key, is_gone ? nullptr : &other_));
        }
        first = TRY(due_->at_or_after({}, {from.time_ms, UINT64_MAX}));
    }
    return {};
}

}  // namespace weir::stream::detail
