// `weir backup create|verify|restore`. A backup is a copy of the shard (shard/copy.h) in a folder of its own.
// With several shards, the folder has one such backup for each: shard-0, shard-1, and last the file `shards` that
// lists them.
#include "base/format_rules.h"
#include "cli/client/node_command.h"
#include "cli/command.h"
#include "cli/offline/restore.h"
#include "durable/copy.h"
#include "durable/look.h"
#include "durable/stored_files.h"
#include "os/real_disk.h"
#include "record/time.h"
#include "server/setting_values.h"
#include "shard/copy.h"

#include <algorithm>
#include <array>
#include <cctype>
#include <filesystem>
#include <optional>
#include <sstream>
#include <string_view>
#include <system_error>
#include <utility>
#include <vector>

namespace weir::cli {
namespace {

using cluster::Availability, cluster::NodeRole;

// Written before anything else, so that only a folder of our own is ever continued.
constexpr std::string_view backup_marker = "weir-backup";
constexpr std::string_view backup_marker_text =
    "This folder is a Weirhouse backup. Check it with `weir backup verify`, and put no other files into it.\n";

std::string describe_backup(const shard::CopyManifest& manifest) {
    const std::int64_t last_ms = manifest.point.append_time_ms;
    return concat(people_count_of(std::ssize(manifest.files), "file"), ", ",
                  people_bytes(static_cast<double>(manifest.bytes())), ", up to index ", manifest.shard.value, ':',
                  manifest.point.index.value, last_ms == INT64_MIN ? "" : " of " + record::format_rfc3339(last_ms));
}

// A data directory has an entry `shards` too.
Result<bool> has_backup_of_shards(os::Disk& disk, const std::string& dir) {
    if (!TRY(disk.exists(dir + "/shards"))) return false;
    return disk.exists(dir + "/shard-0");
}

Result<shard::CopyManifest> read_backup(os::Disk& disk, const std::string& dir) {
    if (auto manifest = TRY(shard::read_complete(disk, dir))) return std::move(*manifest);
    if (TRY(has_backup_of_shards(disk, dir)))
        return make_error(Errc::invalid_argument, dir, " has a backup of each shard: name one of them, such as ", dir,
                          "/shard-0");
    if (TRY(disk.exists(dir + "/files")) || TRY(disk.exists(dir + "/shard-0")))
        return make_error(Errc::corrupt, "the backup in ", dir, " was interrupted: run `weir backup create` again");
    return make_error(Errc::not_found, "there is no backup in ", dir);
}

// `path`: below the backup's folder.
bool is_part_of_backup(const std::string& path) {
    constexpr std::array<std::string_view, 8> fixed = {"weir-backup",   "complete.tmp",        "files",
                                                       "files/view.db", "files/log.rest",      "files/streams",
                                                       "files/state",   "files/state/data.mdb"};
    constexpr std::string_view streams = "files/streams/";
    if (!path.starts_with(streams)) return std::ranges::count(fixed, path) > 0;
    return apply::is_shard_path(path) && std::isdigit(static_cast<unsigned char>(path[streams.size()])) != 0;
}

// Continuing a backup replaces and removes files, so the folder may hold nothing but what an earlier attempt wrote.
Status claim_backup_folder(os::Disk& disk, const std::string& dir, bool is_of_shards = false) {
    namespace fs = std::filesystem;
    TRY(disk.make_dirs(dir));
    const std::string marker = concat(dir, '/', backup_marker);
    if (TRY(disk.exists(dir + "/complete")) || TRY(has_backup_of_shards(disk, dir)))
        return make_error(Errc::conflict, dir, " holds a backup already: choose a new folder");
    const auto marked = os::read_file(disk, marker, backup_marker_text.size());
    const bool is_ours = marked && marked.value() == backup_marker_text;
    std::error_code failed;
    for (fs::recursive_directory_iterator at(dir, failed), end; !failed && at != end; at.increment(failed)) {
        const std::string path = at->path().lexically_relative(dir).string();
        const fs::file_status kind = at->symlink_status(failed);
        const bool is_of_one_shard = (path.starts_with("shard-") && fs::is_directory(kind)) || path == "shards.tmp";
        if (path == "lost+found" || (is_of_shards && is_ours && is_of_one_shard)) {
            at.disable_recursion_pending();
        } else if (!is_ours || !is_part_of_backup(path) || !(fs::is_regular_file(kind) || fs::is_directory(kind))) {
            return make_error(Errc::conflict, dir, " is not empty, and ", printable(path),
                              " in it is not part of an interrupted backup: choose a new folder");
        }
    }
    if (failed) return make_error(Errc::io, "cannot read ", dir, ": ", failed.message());
    return is_ours ? Status() : os::replace_file(disk, marker, backup_marker_text);
}

Result<shard::CopyManifest> verify_backup(const Console& console, const std::string& dir) {
    const auto disk = os::make_real_disk();
    shard::CopyManifest manifest = TRY(read_backup(*disk, dir));
    ProgressBar bar(console);
    const std::uint64_t total = manifest.bytes();
    std::uint64_t done = 0;
    for (const shard::CopyManifest::File& file : manifest.files) {
        const std::string path = dir + "/files/" + file.path;
        if (!TRY(shard::file_matches(*disk, path, file)))
            return make_error(Errc::corrupt, path, " is missing or does not match its checksum: use another backup");
        bar.show(done += file.bytes, total);
    }
    // An older server copied what it read, and that may have been damaged already.
    apply::SideCopy side = TRY(apply::SideCopy::make(*disk, dir + "/files"));
    const auto stored = apply::list_stored_files(TRY(side.state("state")));
    if (!stored) return side.named(stored.error());
    for (const apply::StoredFile& file : stored.value()) {
        const Status checked = apply::check_copied_file(*disk, dir + "/files", file);
        if (!checked) return make_error(checked.error().code, checked.error().detail, ": use another backup");
    }
    return manifest;
}

void tell_backup_access(const Console& console, const BackupAccess& access, bool holds) {
    const char* const works = holds ? " works again when the hold ends: " : " works again: ";
    if (!access.logins.empty()) console.say("The logins in the backup have ended, so users must log in again.");
    if (!access.links.empty())
        console.say("warning: the backup has links to these dashboards: ",
                    printable(join_with({access.links.begin(), access.links.end()}, ", ")),
                    ". A link that was revoked or replaced after the backup", works, "revoke it once more");
    if (access.keys.empty()) return;
    console.say("warning: the backup has these stored API keys: ",
                printable(join_with({access.keys.begin(), access.keys.end()}, ", ")),
                ". A key that was removed after the backup", works, "remove it with `weir key rm` before ",
                holds ? "you resume" : "clients can reach the server");
    console.say("To serve the restored data, the settings need an admin key, which `weir key create` makes.");
}

struct RestoreChoices {
    bool rejoins = false, resumes = false, holds_format = false;
};

Result<shard::CopyManifest> restore_backup(const Console& console, const std::string& dir, const std::string& data_dir,
                                           const RestoreChoices& choices) {
    const auto disk = os::make_real_disk();
    const shard::CopyManifest backup = TRY(read_backup(*disk, dir));
    // The rest of a log may raise the format.
    const bool has_rest = std::ranges::count(backup.files, shard::log_rest_file, &shard::CopyManifest::File::path) > 0;
    const Format format =
        choices.holds_format && !has_rest ? std::max(backup.point.format, format_served_min) : format_newest;
    if (!choices.resumes && backup.point.format < since::catalog_objects)
        return make_error(Errc::invalid_argument, "the backup in ", dir,
                          " is too old to start on hold. With --resume it is restored, and a server that starts on it "
                          "removes the events whose RETAIN has passed");
    Restore restore = TRY(Restore::begin(*disk, data_dir, backup, format, choices.rejoins));
    const auto read = [&](const shard::CopyRequest& request) -> Result<std::string> {
        if (request.kind != shard::CopyRequest::Kind::read) return backup.encode();
        return shard::read_piece(*disk, dir + "/files", backup, request);
    };
    shard::CopyManifest manifest = TRY(fetch_copy(console, *disk, restore.incoming(), read));
    const BackupAccess access = TRY(restore.read_access(manifest));
    manifest.point.index = TRY(restore.install(manifest, access, !choices.resumes));
    tell_backup_access(console, access, !choices.resumes);
    tell_needed_connections(console, access, data_dir);
    if (!choices.resumes) tell_hold(console);
    return manifest;
}

Exit tell_backup(const Console& console, const Result<shard::CopyManifest>& manifest, const std::string& what) {
    if (!manifest) return report(console, problem_of(manifest.error()));
    console.say(printable(what) + ": " + describe_backup(manifest.value()));
    return Exit::ok;
}

// Which of several shards a copy is of, and the node that sends it. All empty: the only shard, from the node that is
// asked.
struct BackupSource {
    ShardId shard;
    std::string home_id, node;
};

Exit back_up_shard(const Console& console, Client& client, const std::string& dir, const BackupSource& source) {
    const std::string path = source.node.empty() ? "/v1/backup" : "/v1/backup?node=" + source.node;
    const auto disk = os::make_real_disk();
    std::optional<Problem> problem;  // the first; it has the right exit code
    std::int64_t stale_ms = -1;
    const auto ask = [&](const shard::CopyRequest& request) -> Result<std::string> {
        std::string bytes;
        const Client::Outcome outcome =
            client.post_streamed(path, request.encode(), "application/octet-stream", [&](std::string_view piece) {
                bytes += piece;
                return true;
            });
        stale_ms = std::max(stale_ms, outcome.answer.stale_ms);
        if (outcome.ok()) return outcome.answer.status == 202 ? Result<std::string>(Error{Errc::building, {}}) : bytes;
        if (!problem && request.kind != shard::CopyRequest::Kind::close) problem = outcome.problem;
        return Error{Errc::io, outcome.problem.detail};
    };
    const auto create = [&]() -> Result<shard::CopyManifest> {
        TRY(claim_backup_folder(*disk, dir));
        shard::CopyManifest manifest = TRY(fetch_copy(console, *disk, dir, ask));
        manifest.shard = source.shard;
        manifest.home_id = source.home_id;
        TRY(shard::mark_complete(*disk, dir, manifest));
        return manifest;
    };
    const Result<shard::CopyManifest> manifest = create();
    if (manifest && stale_ms >= 0) {
        console.say("warning: this node has had no contact with a majority of the cluster for " +
                    people_duration_ms(static_cast<double>(stale_ms)) +
                    ". The backup has its whole log, but may miss acknowledged events that only other nodes have: back "
                    "up another node if one is running");
    }
    return problem ? report(console, *problem) : tell_backup(console, manifest, "backup written to " + dir);
}

// The node that is asked, else a follower, else any that has the data. "": there is none.
std::string backup_sender(const ClusterReport& cluster, std::int64_t shard) {
    const auto rank = [&cluster](const ClusterReport::Node& node) {
        return std::pair(node.name == cluster.answered_by, node.is(NodeRole::follower) && node.problem.empty());
    };
    const ClusterReport::Node* best = nullptr;
    for (const ClusterReport::Node& node : cluster.nodes) {
        const bool has_data = node.shard == shard && !node.is(NodeRole::away) && !node.is(NodeRole::copying);
        if (has_data && (best == nullptr || rank(node) > rank(*best))) best = &node;
    }
    return best == nullptr ? std::string() : best->name;
}

// Shard 0 goes first. A shard that cannot be reached does not keep the others from being saved.
Exit back_up_shards(const Console& console, Client& client, const std::string& dir, const ClusterReport& cluster) {
    const auto disk = os::make_real_disk();
    if (const Status claimed = claim_backup_folder(*disk, dir, true); !claimed)
        return report(console, problem_of(claimed.error()));
    std::string folders;
    Exit exit = Exit::ok;
    for (const ClusterReport::Shard& one : cluster.shards) {
        if (one.is(Availability::forming)) continue;  // it has no data yet
        const std::string number = std::to_string(one.number), folder = dir + "/shard-" + number;
        folders += "shard-" + number + '\n';
        if (const auto done = shard::read_complete(*disk, folder); done && done.value()) continue;
        const std::string sender = backup_sender(cluster, one.number);
        if (sender.empty()) {
            console.error(concat("the backup lacks shard ", number, ": ", printable(one.problem)),
                          "run the same command again when the shard is back");
            exit = Exit::conflict;
            continue;
        }
        if (!one.is(Availability::ready) && sender != cluster.answered_by)
            console.say("warning: shard " + number +
                        " accepts no writes, and its backup may miss events that only its missing nodes have");
        const BackupSource source{ShardId(static_cast<std::uint16_t>(one.number)), cluster.id, sender};
        if (const Exit saved = back_up_shard(console, client, folder, source); saved != Exit::ok) exit = saved;
    }
    if (exit != Exit::ok) return exit;
    const Status listed = os::replace_file(*disk, dir + "/shards", folders);
    return listed ? Exit::ok : report(console, problem_of(listed.error()));
}

// `dir` is new, empty, or holds an interrupted backup, which is continued.
Exit run_backup_create(const Console& console, Client& client, const std::string& dir) {
    Problem problem;
    const std::optional<ClusterReport> cluster = ask_for_cluster(client, problem);
    if (!cluster) return report(console, problem);
    const auto& shards = cluster->shards;
    if (shards.size() > 1) return back_up_shards(console, client, dir, *cluster);
    // A restored shard that runs alone keeps its number.
    return back_up_shard(console, client, dir,
                         {ShardId(static_cast<std::uint16_t>(shards.empty() ? 0 : shards[0].number)), {}, {}});
}

Exit run_backup_verify(const Console& console, const std::string& dir) {
    std::vector<std::string> folders;
    if (const auto listed = os::read_file(*os::make_real_disk(), dir + "/shards", limits::kib)) {
        std::istringstream lines(listed.value());
        for (std::string line; std::getline(lines, line);)
            folders.push_back(dir + '/' + line);
    }
    if (folders.empty()) folders.push_back(dir);
    for (const std::string& folder : folders) {
        const Exit exit =
            tell_backup(console, verify_backup(console, folder), "the backup in " + folder + " is complete and intact");
        if (exit != Exit::ok) return exit;
    }
    return Exit::ok;
}

}  // namespace

void declare_backup(Command& weir) {
    Command& backup = weir.add("backup", "back up a running server, and restore it");
    backup.help = {
        "create DIR | verify DIR | restore DIR",
        "  weir backup create /backup/monday\n"
        "  weir backup verify /backup/monday\n"
        "  weir backup restore /backup/monday --data /var/lib/weir\n",
        "create works from any machine, and needs an admin key if the server has keys. The backup contains every\n"
        "event that was acknowledged before it began. restore makes the data directory of a single node, and never\n"
        "overwrites one. The restored server is on hold: it answers queries, but takes no events and expires nothing\n"
        "until `weir archive resume`.\n"};
    auto& dir = backup.keep<std::string>();
    auto& choices = backup.keep<RestoreChoices>();
    Command& create = backup.add("create", "write a backup of a running server to a new folder", Effect::write);
    Command& verify = backup.add("verify", "check that a backup is complete and intact");
    Command& restore = backup.add("restore", "make a new data directory from a backup", Effect::write);
    for (Command* part : {&create, &verify, &restore})
        part->required("DIR", &dir, "folder of the backup");
    create.asks([&](const Asking& ask) { return run_backup_create(ask.console, ask.client, dir); });
    verify.action = [&](const Call& call) { return run_backup_verify(call.console, dir); };
    restore.with_data_dir();
    restore.flag("--resume", &choices.resumes, "do not start on hold: expire events and accept stored keys at once");
    restore.flag("--rejoin", &choices.rejoins, "it replaces shard 0 of a cluster whose other shards still run");
    restore.action = [&](const Call& call) {
        // If the format is held, the last release can open what is restored from a backup of its format.
        const Result<bool> holds = server::parse_bool(call.variable("WEIR_STORAGE_HOLD_FORMAT"));
        choices.holds_format = holds && holds.value();
        return tell_backup(call.console, restore_backup(call.console, dir, call.data_dir(), choices),
                           "restored to " + call.data_dir());
    };
}

}  // namespace weir::cli
