#include "flow/omissions.h"

#include "base/text.h"

#include <algorithm>
#include <iterator>
#include <set>

namespace weir::apply {
namespace {

using record::Omission;

// Empty: only an alert reports it.
std::string omission_warning(Omission why, std::string_view alter, bool keeps_unmatched) {
    constexpr std::string_view list = ". sys.omissions lists the events";
    switch (why) {
        case Omission::not_a_number:
        case Omission::not_a_time:
        case Omission::not_a_boolean:
            return concat(record::omission_text(why), " and was left out as NULL", list,
                          ". Correct or delete them, or write TRY_CAST to accept NULL");
        case Omission::failed:
            return concat(record::omission_text(why), " and was left out as NULL", list, ". Correct or delete them");
        case Omission::closed_window:
            return concat("it lacks events that came after it had closed their windows at a limit", list,
                          ". Replace it by a view with fewer groups, or with LATENESS");
        case Omission::removed_window:
            return concat("it lacks events that came after a KEEP had removed their windows from its source", list,
                          ". To count them, REBUILD the view that groups the stream. If they are still listed then, "
                          "replace that view with a longer KEEP");
        case Omission::no_partner:
            if (!keeps_unmatched) break;
            return concat("it lacks events whose partner has not been found", list, ". Add the missing rows, and run ",
                          alter, " RESEND UNMATCHED EVENTS. With DISCARD in the place of RESEND, it forgets them");
        case Omission::dead_letter:
            return concat("it lacks events that have become its dead letters", list,
                          ". Delete them from their stream with DELETE ... REBUILD, and send them again corrected; or "
                          "correct its SELECT, and REBUILD it; or run ",
                          alter, " ACCEPT OMISSIONS");
        case Omission::given_up:
            return concat(
                "it lacks events without a partner that had expired or were too many to keep. Compute it again, or "
                "accept that with ",
                alter, " DISCARD UNMATCHED EVENTS");
    }
    return {};
}

std::string omission_rows(std::uint64_t flow, Omission why) {
    return concat(" WHERE view = ", flow, " AND reason = '", record::omission_name(why), "'");
}

}  // namespace

Status Omissions::load(store::Database& database) {
    const auto rows = TRY(database.prepare("SELECT view, reason, listed, unlisted, time FROM _omissions"));
    while (TRY(rows->step()))
        for (const Omission why : record::all_omissions)
            if (record::omission_name(why) == rows->column(1).text)
                counts_[{static_cast<std::uint64_t>(rows->column(0).integer), why}] = {
                    rows->column(2).integer, rows->column(3).integer, rows->column(4).integer};
    return {};
}

std::vector<Omissions::Key> Omissions::keys_of(ObjectId flow) const {
    std::vector<Key> keys;
    for (auto at = counts_.lower_bound({flow.packed(), Omission()});
         at != counts_.end() && at->first.first == flow.packed(); ++at)
        keys.push_back(at->first);
    return keys;
}

std::uint64_t Omissions::total(Omission why) const {
    std::int64_t sum = 0;
    for (const auto& [key, count] : counts_)
        if (key.second == why) sum += count.listed + count.unlisted;
    return static_cast<std::uint64_t>(sum);
}

std::vector<std::string> Omissions::warnings(ObjectId flow, std::string_view alter, bool keeps_unmatched) const {
    std::vector<std::string> texts;
    for (const Key& key : keys_of(flow))
        if (std::string text = omission_warning(key.second, alter, keeps_unmatched); !text.empty())
            texts.push_back(std::move(text));
    return texts;
}

Status Omissions::store(store::Database& database, const Key& key) {
    Count& count = counts_.at(key);
    const std::string rows = omission_rows(key.first, key.second);
    if (count.listed + count.unlisted > 0)
        return database.run("REPLACE INTO _omissions VALUES (?1, ?2, ?3, ?4, ?5)", key.first,
                            record::omission_name(key.second), count.listed, count.unlisted, count.last_ms);
    counts_.erase(key);
    return database.exec(concat("DELETE FROM _omissions", rows, "; DELETE FROM _omitted_events", rows));
}

// An event that a flow evaluates twice is listed once.
Result<bool> Omissions::add(store::Database& database, ObjectId flow, const record::Omitted& found,
                            std::int64_t append_ms) {
    const std::vector<Key> before = keys_of(flow);
    std::set<Key> changed;
    std::unique_ptr<store::Statement> insert;
    for (const record::OmittedEvent& event : found.events) {
        const Key& key = *changed.emplace(flow.packed(), event.why).first;
        Count& count = counts_[key];
        count.last_ms = append_ms;
        if (std::cmp_greater_equal(count.listed, record::omitted_events_max)) {
            ++count.unlisted;
            continue;
        }
        if (insert == nullptr)
            insert =
                TRY(database.prepare("INSERT OR IGNORE INTO _omitted_events VALUES (?1, ?2, ?3, ?4, ?5, ?6, NULL)"));
        TRY(insert->run(key.first, record::omission_name(event.why), event.stream.packed(), event.partition,
                        event.offset, append_ms));
        count.listed += TRY(database.integer("SELECT changes()"));
    }
    for (const Omission why : record::all_omissions) {
        const std::int64_t more = found.unlisted.at(static_cast<std::size_t>(why));
        if (more == 0) continue;
        Count& count = counts_[*changed.emplace(flow.packed(), why).first];
        // A row that goes may have come before its flow counted anything.
        count.unlisted = std::max<std::int64_t>(count.unlisted + more, 0);
        if (more > 0) count.last_ms = append_ms;
    }
    for (const Key& key : changed)
        TRY(store(database, key));
    return keys_of(flow) != before;
}

Result<bool> Omissions::show(store::Database& database, ObjectId flow, KeptEvents kept, std::int64_t append_ms) {
    const std::vector<Key> before = keys_of(flow);
    const Key key{flow.packed(), Omission::no_partner}, given_up{flow.packed(), Omission::given_up};
    const std::string rows = "_omitted_events" + omission_rows(key.first, key.second);
    const auto [shown, is_first] = shown_.try_emplace(flow);
    if (is_first) TRY(database.exec("DELETE FROM " + rows));
    std::vector<KeptEvents::Event> gone, added;
    std::ranges::set_difference(shown->second, kept.oldest, std::back_inserter(gone));
    std::ranges::set_difference(kept.oldest, shown->second, std::back_inserter(added));
    const auto remove =
        TRY(database.prepare("DELETE FROM " + rows + " AND stream = ?1 AND partition = ?2 AND \"offset\" = ?3"));
    for (const KeptEvents::Event& event : gone)
        TRY(remove->run(event.stream.packed(), event.partition, event.offset));
    const auto insert =
        TRY(database.prepare("REPLACE INTO _omitted_events VALUES (?1, ?2, ?3, ?4, ?5, ?6, nullif(?7, 0))"));
    for (const KeptEvents::Event& event : added)
        TRY(insert->run(key.first, record::omission_name(key.second), event.stream.packed(), event.partition,
                        event.offset, event.append_ms, event.waits_until_ms));
    counts_[key] = {std::ssize(kept.oldest), kept.count - std::ssize(kept.oldest), append_ms};
    if (counts_[given_up].unlisted != kept.given_up) counts_[given_up] = {0, kept.given_up, append_ms};
    shown->second = std::move(kept.oldest);
    TRY(store(database, key));
    TRY(store(database, given_up));
    return keys_of(flow) != before;
}

Result<bool> Omissions::expire(store::Database& database, ObjectId flow, std::int64_t before_ms) {
    bool has_changed = false;
    for (const Key& key : keys_of(flow)) {
        const bool is_shown =
            shown_.contains(flow) && (key.second == Omission::no_partner || key.second == Omission::given_up);
        if (is_shown || counts_.at(key).last_ms >= before_ms) continue;
        counts_.at(key) = {};
        TRY(store(database, key));
        has_changed = true;
    }
    return has_changed;
}

Result<bool> Omissions::forget_events(store::Database& database, ObjectId flow, const log::Remove& removed) {
    const std::vector<Key> before = keys_of(flow);
    for (const Key& key : before) {
        const std::string rows = concat("_omitted_events", omission_rows(key.first, key.second));
        const auto remove = TRY(
            database.prepare(concat("DELETE FROM ", rows, " AND stream = ", removed.stream.packed(),
                                    " AND partition = ", removed.partition, " AND \"offset\" BETWEEN ?1 AND ?2 - 1")));
        for (const log::OffsetRange& range : removed.offsets)
            TRY(remove->run(range.from, range.to));
        counts_.at(key).listed = TRY(database.integer("SELECT count(*) FROM " + rows));
        TRY(store(database, key));
    }
    return keys_of(flow) != before;
}

Status Omissions::inherit(store::Database& database, ObjectId flow, ObjectId old) {
    shown_.erase(flow);
    for (const Key& from : keys_of(old)) {
        const Key key{flow.packed(), from.second};
        TRY(database.exec(concat("INSERT OR IGNORE INTO _omitted_events SELECT ", key.first,
                                 ", reason, stream, partition, \"offset\", time, waits_until FROM _omitted_events",
                                 omission_rows(from.first, from.second))));
        const Count inherited = counts_.at(from);
        Count& count = counts_[key];
        count = {TRY(database.integer("SELECT count(*) FROM _omitted_events" + omission_rows(key.first, key.second))),
                 std::max(count.unlisted, inherited.unlisted), std::max(count.last_ms, inherited.last_ms)};
        TRY(store(database, key));
    }
    return {};
}

void Omissions::forget(ObjectId flow) {
    shown_.erase(flow);
    for (const Key& key : keys_of(flow))
        counts_.erase(key);
}

}  // namespace weir::apply
