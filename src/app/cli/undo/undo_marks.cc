#include "cli/undo/undo_marks.h"

#include "base/ascii.h"
#include "base/number_text.h"
#include "base/text.h"
#include "binder/tokens.h"
#include "definitions/tables.h"
#include "record/time.h"
#include "sql/statement.h"

#include <algorithm>
#include <iterator>
#include <utility>
#include <variant>

namespace weir::cli {
namespace {

constexpr std::size_t deletion_objects_max = 100;  // log objects that are searched for the end of a DELETE
constexpr std::size_t searched_edits_max = 10'000;
constexpr std::size_t candidates_max = 5;  // of removals, and of UPDATEs

// Edits in one entry have the same index, so the offsets of their changes decide.
bool is_earlier_mark(const archive::Mark& a, const archive::Mark& b) {
    return std::pair(a.index, a.changes_from) < std::pair(b.index, b.changes_from);
}

// Adds what one section of the marked DELETE has done. Returns whether that was its last one.
bool add_deletion_section(const log::Section& section, const archive::Mark& mark, bool is_table,
                          LoggedDeletion& deletion) {
    using Step = log::Erase::Step;
    const auto add = [&](ObjectId id, std::int64_t count) {
        if (id == mark.object && deletion.count) *deletion.count += count;
    };
    const auto* const erase = std::get_if<log::Erase>(&section);
    if (erase != nullptr && erase->step == Step::whole_keys && erase->flow == mark.object) {
        deletion.reached.insert(erase->flow);
        add(erase->flow, mark.changes_to - mark.changes_from);  // the rows that the statement has counted
        return true;
    }
    if (erase != nullptr && (erase->step == Step::rows || erase->step == Step::keyed_rows)) {
        deletion.reached.insert(erase->flow);
        add(erase->flow, erase->step == Step::rows ? std::ssize(erase->keys) : std::ssize(erase->row_keys));
    }
    const auto add_events = [&](const log::Remove& remove) {
        if (remove.partition < 0) return;
        deletion.reached.insert(remove.stream);
        for (const log::OffsetRange& range : remove.offsets)
            add(remove.stream, is_table ? 0 : range.to - range.from);
    };
    if (const auto* remove = std::get_if<log::Remove>(&section)) add_events(*remove);
    if (const auto* retract = std::get_if<log::Retract>(&section);
        retract != nullptr && retract->step == log::Retract::Step::rebuild) {
        std::ranges::for_each(retract->removed, add_events);
        deletion.reached.insert(retract->rebuilt.begin(), retract->rebuilt.end());
    }
    const auto* const put = std::get_if<log::ObjectPut>(&section);
    if (put == nullptr || put->kind != apply::deletion_kind_name) return false;
    // DELETEs of other objects may run at the same time. A DELETE from a view is recorded under its stream's id.
    return put->body.at(2) == mark.what || leading_number<std::uint64_t>(put->body.at(4)) == mark.object.packed();
}

}  // namespace

bool is_mark_of(const archive::Mark& mark, const std::string& object, const catalog::LiveShard::Object* now) {
    // A removal to free disk space is not a statement, and must not hide the one that the user wants to undo.
    if (mark.kind == archive::Mark::Kind::key || mark.kind == archive::Mark::Kind::disk) return false;
    if (now != nullptr && !mark.object.is_null() && mark.kind != archive::Mark::Kind::drop &&
        now->type != apply::NameType::view)
        return mark.object == now->id;  // a view gets a new id with each ALTER
    if (const auto deletion = sql::recorded_deletion(mark.what)) return same_text(deletion->name, object);
    const Result<sql::Statement> parsed = sql::parse(mark.what);
    if (!parsed) return false;
    if (const auto* alter = std::get_if<sql::AlterStream>(&parsed.value())) return same_text(alter->name, object);
    if (const auto* alter = std::get_if<sql::AlterView>(&parsed.value())) return same_text(alter->name, object);
    const auto* const drop = std::get_if<sql::DropObject>(&parsed.value());
    return drop != nullptr && same_text(drop->name, object);
}

ObjectMarks::ObjectMarks(archive::Reader& reader, const archive::Listing& history, std::vector<archive::Mark> marks,
                         const catalog::LiveShard& live, std::string name)
    : reader_(reader), history_(history), marks_(std::move(marks)), name_(std::move(name)), shard_(live.shard) {
    const catalog::LiveShard::Object* const now = live.find(name_);
    std::erase_if(marks_, [&](const archive::Mark& mark) { return !is_mark_of(mark, name_, now); });
    if (now != nullptr && now->type == apply::NameType::table) table_ = now->id;
}

Result<std::vector<archive::Mark>> ObjectMarks::edits(archive::Mark::Kind kind, LogIndex after,
                                                      archive::Reader::Side side, std::size_t count) {
    if (table_.is_null()) return std::vector<archive::Mark>();
    return reader_.row_marks(history_, std::max(after, table_.index), table_, side, count, kind);
}

Result<std::optional<archive::Mark>> ObjectMarks::first_removal_after(LogIndex moment) {
    std::vector<archive::Mark> all = TRY(edits(archive::Mark::Kind::rows, moment, archive::Reader::Side::first, 1));
    const auto later = std::ranges::lower_bound(marks_, moment, {}, &archive::Mark::index);
    if (later != marks_.end()) all.insert(all.begin(), *later);
    return all.empty() ? std::nullopt : std::optional(std::ranges::min(all, {}, &archive::Mark::index));
}

Result<std::optional<archive::Mark>> ObjectMarks::last_removal() {
    const LogIndex after = marks_.empty() ? LogIndex() : marks_.back().index;
    const std::vector<archive::Mark> rows =
        TRY(edits(archive::Mark::Kind::rows, after, archive::Reader::Side::last, 1));
    if (!rows.empty()) return std::optional(rows.back());
    return marks_.empty() ? std::nullopt : std::optional(marks_.back());
}

Result<std::vector<archive::Mark>> ObjectMarks::erasing_edits_after(LogIndex moment) {
    std::vector<archive::Mark> all =
        TRY(edits(archive::Mark::Kind::rows, moment, archive::Reader::Side::last, searched_edits_max));
    std::erase_if(all, [](const archive::Mark& mark) {
        const std::string verb(sql::first_word(mark.what));
        if (!same_text(verb, "DELETE") && !same_text(verb, "TRUNCATE") && !same_text(verb, "WITH")) return true;
        const auto deletion = sql::recorded_deletion(mark.what);
        return mark.changes_from == mark.changes_to || (deletion && deletion->keeps_history);
    });
    all.erase(all.begin(), all.end() - static_cast<std::ptrdiff_t>(std::min(all.size(), candidates_max)));
    return all;
}

Result<LoggedDeletion> ObjectMarks::read_deletion(const archive::Mark& mark) {
    LoggedDeletion deletion;
    if (!mark.object.is_null()) deletion.count = 0;
    const auto add = [&](const archive::LogEntry& entry) -> Status {
        if (!entry.is_command || entry.index <= mark.index || deletion.end) return {};
        const log::Entry decoded = TRY(log::decode_entry(entry.payload));
        for (const log::Section& section : decoded.sections)
            if (add_deletion_section(section, mark, mark.object == table_, deletion)) deletion.end = entry.index;
        return {};
    };
    std::size_t count = 0;
    for (const archive::LogName& name : history_.log) {
        if (name.last <= mark.index || deletion.end || ++count > deletion_objects_max) continue;
        TRY(TRY(archive::log_object_of(name, TRY(archive::read_object(reader_.store(), name.path)))).for_each(add));
    }
    if (!deletion.end && count > deletion_objects_max) deletion.count.reset();
    return deletion;
}

Result<std::optional<std::int64_t>> ObjectMarks::count_of(const archive::Mark& mark) {
    if (mark.kind >= archive::Mark::Kind::rows) return std::optional(mark.changes_to - mark.changes_from);
    if (mark.kind != archive::Mark::Kind::deletion) return std::optional<std::int64_t>();
    return TRY(read_deletion(mark)).count;
}

Result<std::string> ObjectMarks::doubt_of(const archive::Mark& last) {
    const auto updates = TRY(edits(archive::Mark::Kind::update, last.index, archive::Reader::Side::last, 1));
    if (!updates.empty() && !is_earlier_mark(updates.back(), last))
        return std::string("an UPDATE has followed the last removal");
    if (TRY(count_of(last)) == 0) return std::string("the last removal has removed nothing");
    if (last.kind != archive::Mark::Kind::deletion || marks_.size() < 2) return std::string();
    const archive::Mark& before = marks_[marks_.size() - 2];
    if (before.kind != archive::Mark::Kind::deletion || before.what != last.what) return std::string();
    const std::optional<LogIndex> end = TRY(read_deletion(before)).end;
    return std::string(end && *end <= last.index ? "" : "the last DELETE has finished an earlier one");
}

Result<std::vector<std::string>> ObjectMarks::candidates(const std::string& command) {
    using Kind = archive::Mark::Kind;
    std::vector<archive::Mark> all = TRY(edits(Kind::rows, {}, archive::Reader::Side::last, candidates_max));
    all.insert(all.end(), marks_.begin(), marks_.end());
    std::ranges::stable_sort(all, is_earlier_mark);
    all.erase(all.begin(), all.end() - static_cast<std::ptrdiff_t>(std::min(all.size(), candidates_max)));
    std::ranges::copy(TRY(edits(Kind::update, {}, archive::Reader::Side::last, candidates_max)),
                      std::back_inserter(all));
    std::ranges::stable_sort(all, is_earlier_mark);
    std::vector<std::string> lines;
    for (auto mark = all.rbegin(); mark != all.rend(); ++mark) {
        const std::optional<std::int64_t> count = TRY(count_of(*mark));
        const char* const noun = table_.is_null() ? "event" : "row";
        lines.push_back(concat(record::format_rfc3339(mark->time_ms), count ? ", " : "",
                               count ? people_count_of(*count, noun) : "", ": ", mark->what));
        if (count == 0) continue;
        lines.push_back(concat("  ", command, " --shard ", shard_.value, " --to ", shard_.value, ':', mark->index.value,
                               mark->kind == Kind::update ? concat(" --as ", name_, "_before") : ""));
    }
    return lines;
}

}  // namespace weir::cli
