#include "adapters/files/expired_files.h"

#include "base/check.h"
#include "base/json.h"
#include "base/number_text.h"

#include <algorithm>
#include <optional>
#include <utility>

namespace weir::adapters {
namespace {

constexpr const char* note_prefix = "weir.expired.";
constexpr std::int64_t expired_files_kept_ms = 3'600'000, refused_deletion_pause_ms = 600'000;
constexpr std::size_t overdue_notes_max = 500;  // about 125 KB of metadata

std::set<std::int64_t> ids_in_note(const Json& note, const char* member) {
    std::set<std::int64_t> ids;
    for (const Json& id : note.contains(member) ? note.at(member) : Json())
        if (id.is_number_integer()) ids.insert(id.get<std::int64_t>());
    return ids;
}

std::set<std::int64_t> ids_of_own_lists(const std::vector<std::string>& lists) {
    std::set<std::int64_t> ids;
    for (const std::string& list : lists)
        if (const std::optional<std::int64_t> id = snapshot_of_own_list(list)) ids.insert(*id);
    return ids;
}

void write_note(TableMetadata& table, std::int64_t sequence, std::int64_t confirmed_ms,
                const std::set<std::int64_t>& snapshots, const std::set<std::int64_t>& heirs) {
    table.set_property(concat(note_prefix, sequence),
                       Json{{"confirmed-at-ms", confirmed_ms}, {"snapshots", snapshots}, {"heirs", heirs}}.dump());
}

}  // namespace

// The work for one note. It deletes data files first and lists last, so that it can be repeated after a crash.
class ExpiredFiles::Deletion {
  public:
    Deletion(CatalogTable& catalog, const TableMetadata& current, const Folders& folders)
        : catalog_(catalog), current_(current), folders_(folders), remaining_(current.snapshots()) {}

    Status run(const Note& note) {
        for (const std::int64_t id : note.snapshots)
            TRY(add_expired(id));
        if (lists_.empty()) return {};
        TRY(find_needed_manifests(note.heirs));
        std::erase_if(manifests_, [this](const auto& one) { return needed_.contains(one.first); });
        TRY(find_data_files());
        TRY(spare_needed_data_files());
        for (const std::string& path : data_files_)
            TRY(catalog_.store().remove(path));
        for (const auto& manifest : manifests_)
            TRY(catalog_.store().remove(manifest.first));
        for (const std::string& path : lists_)
            TRY(catalog_.store().remove(path));
        return {};
    }

  private:
    using SequenceByPath = std::map<std::string, std::int64_t>;

    // Returns "" for a missing file, which an earlier attempt or the catalog may have deleted.
    Result<std::string> read_if_present(const std::string& path) {
        Result<std::string> bytes = catalog_.store().get(path);
        return !bytes && bytes.error().code == Errc::not_found ? std::string() : std::move(bytes);
    }

    Result<std::string> path_of_needed(const std::string& uri) const {
        if (std::optional<std::string> path = catalog_.path_of(uri)) return std::move(*path);
        return make_error(Errc::io, "a snapshot has ", uri, ", which is not in ", catalog_.uri_of(""));
    }

    // A damaged list is deleted too, and what it named stays.
    Status add_expired(std::int64_t id) {
        const auto is_it = [id](const TableMetadata::Snapshot& one) { return snapshot_of_own_list(one.list) == id; };
        if (std::ranges::any_of(remaining_, is_it)) return {};
        const std::string path = folders_.metadata + list_name_in_catalog(id), bytes = TRY(read_if_present(path));
        if (bytes.empty()) return {};
        lists_.push_back(path);
        const Result<std::vector<Manifest>> listed = decode_manifest_list(bytes);
        if (!listed) return {};
        for (const Manifest& manifest : listed.value()) {
            newest_sequence_ = std::max(newest_sequence_, manifest.sequence);
            const std::string own = catalog_.path_of(manifest.uri).value_or("");
            if (own.starts_with(folders_.metadata) && is_own_manifest_in_catalog(manifest))
                manifests_.emplace(own, manifest.sequence);
        }
        return {};
    }

    Status add_needed(const std::string& path, const std::string& bytes) {
        for (const Manifest& manifest : TRY(prefixed(decode_manifest_list(bytes), path, ": ")))
            needed_.emplace(TRY(path_of_needed(manifest.uri)), manifest.sequence);
        return {};
    }

    // Another program's snapshot is always read, because a cherry-pick adds files that its parent does not have.
    Status find_needed_manifests(const std::set<std::int64_t>& heirs) {
        std::set<std::int64_t> ids;
        for (const TableMetadata::Snapshot& one : remaining_)
            ids.insert(one.id);
        std::set<std::string> read;
        for (const TableMetadata::Snapshot& one : remaining_) {
            const bool has_parent = one.parent && ids.contains(*one.parent);
            if (has_parent && one.sequence > newest_sequence_ && snapshot_of_own_list(one.list) == one.id) continue;
            const std::string path = TRY(path_of_needed(one.list));
            if (read.insert(path).second) TRY(add_needed(path, TRY(catalog_.store().get(path))));
        }
        for (const std::int64_t id : heirs) {
            const std::string path = folders_.metadata + list_name_in_catalog(id);
            const std::string bytes = read.contains(path) ? "" : TRY(read_if_present(path));
            if (!bytes.empty()) TRY(add_needed(path, bytes));
        }
        return {};
    }

    // Older files are in the table's own folder, if write.data.path was set later.
    Status find_data_files() {
        const std::string first_folder = catalog_.path_of(current_.location() + "/data").value_or("") + '/';
        for (const auto& manifest : manifests_) {
            const Result<std::vector<OwnFile>> files = decode_live_files(TRY(read_if_present(manifest.first)));
            if (!files) continue;
            for (const OwnFile& file : files.value()) {
                std::string path = catalog_.path_of(file.uri).value_or("");
                if (path.starts_with(folders_.data) || path.starts_with(first_folder))
                    data_files_.insert(std::move(path));
            }
        }
        return {};
    }

    // A stream's files have usually just moved to the next manifest, so that one is read first.
    Status spare_needed_data_files() {
        std::int64_t oldest = INT64_MAX;
        for (const auto& manifest : manifests_)
            oldest = std::min(oldest, manifest.second);
        std::vector<std::pair<std::string, std::int64_t>> in_order(needed_.begin(), needed_.end());
        std::ranges::sort(in_order, {},
                          [oldest](const auto& one) { return std::pair(one.second < oldest, one.second); });
        for (auto at = in_order.begin(); at != in_order.end() && !data_files_.empty(); ++at) {
            const std::string bytes = TRY(catalog_.store().get(at->first));
            for (const OwnFile& file : TRY(prefixed(decode_live_files(bytes), at->first, ": ")))
                data_files_.erase(catalog_.path_of(file.uri).value_or(""));
        }
        return {};
    }

    CatalogTable& catalog_;
    const TableMetadata& current_;
    const Folders& folders_;
    const std::vector<TableMetadata::Snapshot> remaining_;
    std::vector<std::string> lists_;
    SequenceByPath manifests_, needed_;
    std::set<std::string> data_files_;
    std::int64_t newest_sequence_ = 0;  // a snapshot after it has added none of these files
};

void ExpiredFiles::add_note(TableMetadata& next, const TableMetadata::Expired& expired) {
    const std::set<std::int64_t> snapshots = ids_of_own_lists(expired.gone);
    if (snapshots.empty()) return;
    // Two sinks may expire at one sequence number, so it only gives the order.
    std::int64_t sequence = next.next_sequence();
    while (!next.property(concat(note_prefix, sequence)).empty())
        sequence++;
    write_note(next, sequence, 0, snapshots, ids_of_own_lists(expired.heirs));
}

// A note that cannot be read has no snapshots.
std::map<std::int64_t, ExpiredFiles::Note> ExpiredFiles::waiting_notes(const TableMetadata& confirmed,
                                                                       std::int64_t now_ms) {
    std::map<std::int64_t, Note> notes;
    for (const auto& [suffix, text] : confirmed.properties_after(note_prefix)) {
        const std::optional<std::int64_t> sequence = number_from<std::int64_t>(suffix);
        if (!sequence) continue;
        const Json json = json_or_null<Json>(text);
        Note note{0, ids_in_note(json, "snapshots"), ids_in_note(json, "heirs")};
        if (json.contains("confirmed-at-ms") && json.at("confirmed-at-ms").is_number_integer())
            note.confirmed_ms = json.at("confirmed-at-ms");
        note.is_stamped = note.confirmed_ms > 0;
        if (!note.is_stamped) note.confirmed_ms = first_seen_ms_.try_emplace(*sequence, now_ms).first->second;
        notes.emplace(*sequence, std::move(note));
    }
    std::erase_if(first_seen_ms_, [&notes](const auto& one) { return !notes.contains(one.first); });
    std::erase_if(done_, [&notes](std::int64_t sequence) { return !notes.contains(sequence); });
    std::erase_if(notes, [this](const auto& one) { return done_.contains(one.first); });
    return notes;
}

void ExpiredFiles::update_notes(TableMetadata& next, std::int64_t now_ms) {
    const std::map<std::int64_t, Note> notes = waiting_notes(next, now_ms);
    std::size_t overdue = 0;
    for (auto at = notes.rbegin(); at != notes.rend(); ++at) {
        const Note& note = at->second;
        if (!note.is_stamped) write_note(next, at->first, note.confirmed_ms, note.snapshots, note.heirs);
        // After a long pause many are overdue too, so only a failure gives them up.
        if (failure_.empty() || now_ms - note.confirmed_ms < expired_files_kept_ms || ++overdue <= overdue_notes_max)
            continue;
        done_.insert(at->first);
        has_given_up_ = true;
    }
    for (const std::int64_t sequence : done_)
        next.remove_property(concat(note_prefix, sequence));
}

bool ExpiredFiles::is_due(const TableMetadata& confirmed, std::int64_t now_ms) {
    const std::map<std::int64_t, Note> notes = waiting_notes(confirmed, now_ms);
    if (notes.empty()) failure_.clear();
    return !notes.empty() && confirmed.allows_gc() && now_ms >= next_attempt_ms_ &&
           now_ms - notes.begin()->second.confirmed_ms >= expired_files_kept_ms;
}

void ExpiredFiles::delete_next(CatalogTable& catalog, const TableMetadata& current, const Folders& folders,
                               std::int64_t now_ms) {
    std::map<std::int64_t, Note> notes = waiting_notes(current, now_ms);
    CHECK(!notes.empty());
    CHECK(current.allows_gc());
    auto oldest = notes.extract(notes.begin());
    // A snapshot is in a later note too if the catalog kept it the first time.
    for (const auto& later : notes)
        for (const std::int64_t id : later.second.snapshots)
            oldest.mapped().snapshots.erase(id);
    const Status deleted = Deletion(catalog, current, folders).run(oldest.mapped());
    failure_ = deleted ? "" : deleted.error().detail;
    if (deleted)
        done_.insert(oldest.key());
    else
        next_attempt_ms_ = now_ms + refused_deletion_pause_ms;
}

std::string ExpiredFiles::warning() const {
    constexpr const char* given_up = "some files of expired snapshots are left: remove the table's orphan files";
    if (failure_.empty()) return has_given_up_ ? given_up : "";
    return concat("the files of expired snapshots were not deleted, so they still have deleted rows: ", failure_,
                  has_given_up_ ? "; " : "", has_given_up_ ? given_up : "");
}

}  // namespace weir::adapters
