// `weir archive ls | verify | restore | resume`. Only `resume` asks a server; the others read the archive itself.
#include "cli/offline/archive_command.h"

#include "archive/lineage.h"
#include "archive/reader.h"
#include "archive/verify.h"
#include "base/number_text.h"
#include "cli/command.h"
#include "cli/detail/json.h"
#include "cli/offline/restore.h"
#include "cli/shell/sql_command.h"
#include "definitions/archive_objects.h"
#include "durable/parts.h"
#include "login/stored.h"
#include "os/bell.h"
#include "record/time.h"
#include "server/settings.h"

#include <algorithm>
#include <chrono>
#include <optional>
#include <set>
#include <utility>
#include <vector>

namespace weir::cli {
namespace {

// So much of the log after a restored moment is compared with the marks. Days of it would hold up the restore.
constexpr std::size_t later_log_objects_max = 10'000;
constexpr std::uint64_t later_log_bytes_max = 1ull << 30;

// The damage is the archive's, so the exit code is not that of a failed disk.
Exit report_archive_error(const Console& console, const Error& error) {
    Problem problem = problem_of(error);
    if (error.code == Errc::corrupt) problem.exit = Exit::failed;
    return report(console, problem);
}

std::string shard_index_text(ShardId shard, LogIndex index) {
    return concat(shard.value, ':', index.value);
}

archive::Reader patient_reader(const connection::Connection& to) {
    return {to, [](const connection::Retry& retry) {
                os::Bell().wait_for(std::chrono::milliseconds(retry.pause_ms));
                return true;
            }};
}

Result<std::vector<archive::Listing>> find_histories(archive::Reader& reader, const ArchiveOptions& options) {
    if (!options.history.empty()) TRY(adapters::check_path(options.history));
    std::vector<archive::Listing> histories =
        TRY(archive::list_histories(reader.store(), options.history.empty() ? "" : options.history + '/'));
    if (!histories.empty()) return histories;
    return make_error(Errc::not_found, "there is no history", options.history.empty() ? "" : ' ' + options.history,
                      " in ", reader.store().uri(""));
}

// ---- ls

// Adds the rows of one history, in the order of their indexes. After damage it still adds those that it can.
Status add_history_rows(archive::Reader& reader, const archive::Listing& history, RowSet& rows) {
    if (history.end().value == 0) return {};  // its first base is on its way
    const ShardId shard = TRY(reader.shard_of(history));
    std::vector<std::pair<LogIndex, std::vector<Cell>>> found;
    const auto add = [&](const char* kind, LogIndex index, std::optional<std::int64_t> time_ms,
                         const std::string& what) {
        found.emplace_back(index,
                           std::vector{text_cell(history.id), known_number(shard.value), text_cell(kind),
                                       text_cell(shard_index_text(shard, index)),
                                       known_text(time_ms ? record::format_rfc3339(*time_ms) : ""), known_text(what)});
    };
    Status whole;  // the first object that could not be read
    const auto can_read = [&whole](const auto& read) {
        if (!read && whole) whole = read.error();
        return read.has_value();
    };
    std::optional<std::int64_t> base_ms;
    for (const LogIndex index : history.bases) {
        const Result<archive::Base> base = archive::read_base(reader.store(), history.id, index);
        base_ms = can_read(base) ? std::optional(base.value().head.time_ms) : std::nullopt;
        add("base", index, base_ms,
            base ? concat(people_count_of(std::ssize(base.value().manifest.files), "file"), ", ",
                          people_bytes(static_cast<double>(base.value().head.bytes)))
                 : base.error().detail);
    }
    const LogIndex end = history.end();
    if (const auto marks = reader.marks(history, {}); can_read(marks)) {
        for (const archive::Mark& mark : marks.value())  // a mark is uploaded before its entries
            if (mark.index <= end) add(mark.kind_name(), mark.index, mark.time_ms, mark.what);
    }
    constexpr std::size_t row_marks_max = 100;
    for (const auto kind : {archive::Mark::Kind::rows, archive::Mark::Kind::update}) {
        const auto marks = reader.row_marks(history, {}, {}, archive::Reader::Side::last, row_marks_max, kind);
        if (!can_read(marks)) break;
        for (const archive::Mark& mark : marks.value())
            add(mark.kind_name(), mark.index, mark.time_ms, mark.what);
    }

    LogIndex last = history.bases.empty() ? history.log.front().first : history.bases.front();
    const archive::LogName* last_name = nullptr;
    const auto last_ms = [&]() -> std::optional<std::int64_t> {
        if (last_name == nullptr) return std::nullopt;
        const Result<archive::LogHead> head = reader.log_head(*last_name);
        return can_read(head) ? std::optional(head.value().time_ms) : std::nullopt;
    };
    const auto add_gap = [&](std::uint64_t until) {
        if (until > last.value)
            add("gap", last, last_ms(), concat("the log lacks the entries ", last.value + 1, " to ", until));
    };
    for (const archive::LogName& name : history.log) {
        add_gap(name.first.value - 1);
        if (name.last < last) continue;
        last = name.last;
        last_name = &name;
    }
    add_gap(end.value);
    add("end", end, last == end && last_name != nullptr ? last_ms() : base_ms, "");
    std::ranges::stable_sort(found, {}, [](const auto& row) { return row.first; });
    for (auto& row : found)
        rows.rows.push_back(std::move(row.second));
    return whole;
}

Exit run_archive_list(const Console& console, archive::Reader& reader, const ArchiveOptions& options,
                      OutputFormat format) {
    const auto histories = archive::list_histories(reader.store(), "");
    if (!histories) return report_archive_error(console, histories.error());
    RowSet rows{{"history", "shard", "kind", "index", "time", "what"}};
    Exit exit = Exit::ok;
    for (const archive::Listing& history : histories.value()) {
        const Status added = add_history_rows(reader, history, rows);
        if (added) continue;
        exit =
            console.fail(Exit::failed,
                         printable(concat("history ", history.id, " cannot be listed in full: ", added.error().detail)),
                         "weir archive verify " + options.connection);
    }
    print_rows(console, rows, format);
    if (histories.value().empty() && format == OutputFormat::table)
        console.say("There is no history in ", printable(reader.store().uri("")));
    return exit;
}

// ---- verify

Result<Exit> verify_archive(const Console& console, archive::Reader& reader, const ArchiveOptions& options) {
    Exit exit = Exit::ok;
    const std::vector<archive::Listing> histories = TRY(find_histories(reader, options));
    for (const archive::Listing& history : histories) {
        const archive::Verified found = TRY(archive::verify(reader, history));
        const std::string name = "history " + printable(history.id);
        for (const std::string& gap : found.gaps)
            console.say("warning: ", name, ": ", gap);
        for (const std::string& damage : found.damage)
            exit = console.fail(Exit::failed, concat(name, ": ", printable(damage)));
        if (found.damage.empty())
            console.say(name, " is intact: ", people_count_of(static_cast<std::int64_t>(found.objects), "object"),
                        ", up to index ", history.end().value);
    }
    return exit;
}

// ---- restore

// What was dropped, deleted or removed after a restored moment.
struct LaterMarks {
    std::vector<archive::Mark> marks;         // in the order of their indexes
    std::set<LogIndex> missing = {};          // those that only the log has
    std::vector<std::string> unchecked = {};  // for each part of the log that was not read, the reason
    std::set<std::string> links = {};         // the dashboards whose links were revoked or replaced
};

void add_changed_links(const log::Entry& entry, std::set<std::string>& links) {
    for (const log::Section& section : entry.sections) {
        const auto* put = std::get_if<log::ObjectPut>(&section);
        const auto* drop = std::get_if<log::ObjectDrop>(&section);
        if (put != nullptr && put->kind == apply::dashboard_link_kind) links.insert(put->name);
        if (drop != nullptr && drop->kind == apply::dashboard_link_kind) links.insert(drop->name);
    }
}

// Reads the marks after `after`, and the log too, because nothing else tells that a mark is missing. A hole in that
// log is no error, since the moment before a hole must stay restorable.
Result<LaterMarks> read_later_marks(archive::Reader& reader, const archive::Listing& history, LogIndex after) {
    LaterMarks later{TRY(reader.marks(history, after))};
    std::vector<const archive::LogName*> names;
    std::vector<std::string> paths;
    for (const archive::LogName& name : history.log) {
        if (name.last <= after || names.size() == later_log_objects_max) continue;
        names.push_back(&name);
        paths.push_back(name.path);
    }
    const auto add_missing = [&](const archive::LogEntry& entry) -> Status {
        if (!entry.is_command || entry.index <= after) return {};
        const log::Entry decoded = TRY(log::decode_entry(entry.payload));
        add_changed_links(decoded, later.links);
        const std::vector<archive::Mark> marks = archive::marks_in(decoded, entry.index);
        if (!marks.empty() && !std::ranges::binary_search(history.marks, marks.front().index) &&
            later.missing.insert(marks.front().index).second)
            later.marks.insert(later.marks.end(), marks.begin(), marks.end());
        return {};
    };
    archive::Reader::Objects objects(reader, std::move(paths));
    std::uint64_t bytes = 0;
    const auto check = [&](std::size_t number) -> Status {
        const archive::LogObject object = TRY(archive::log_object_of(*names[number], TRY(objects.get(number))));
        bytes += object.entries.size();
        return object.for_each(add_missing);
    };
    LogIndex last = after;
    const auto skip_to = [&](std::uint64_t until, const char* why) {
        if (until > last.value) later.unchecked.push_back(concat("the entries ", last.value + 1, " to ", until, why));
    };
    constexpr const char* absent = " are not in the archive";
    for (std::size_t i = 0; i < names.size() && bytes < later_log_bytes_max; i++) {
        skip_to(names[i]->first.value - 1, absent);
        const Status checked = check(i);
        if (!checked && checked.error().code == Errc::io) return checked.error();
        if (!checked) later.unchecked.push_back(checked.error().detail);
        last = std::max(last, names[i]->last);
    }
    const bool has_more = !history.log.empty() && history.log.back().last > last;
    skip_to(history.end().value,
            has_more ? " were too many to read, and only `weir archive verify` does that" : absent);
    std::ranges::stable_sort(later.marks, {}, &archive::Mark::index);
    return later;
}

Status restore_history(const Console& console, archive::Reader& reader, const archive::Listing& history,
                       const archive::Point& point, const std::string& data_dir, bool rejoins, bool holds = true) {
    const auto disk = os::make_real_disk();
    const archive::Base base = TRY(reader.base_before(history, point));
    Restore restore = TRY(Restore::begin(*disk, data_dir, base.manifest, format_newest, rejoins));
    const std::string files = restore.incoming() + "/files";
    shard::CopyManifest copy = TRY(fetch_copy(console, *disk, restore.incoming(), reader.sender_of(history, base)));
    const apply::CopyPoint reached = TRY(fetch_log(*disk, files, reader, history, base, point));
    const LaterMarks later = TRY(read_later_marks(reader, history, reached.index));
    const std::string checkpoint = std::to_string(base.head.index.value);
    TRY(os::replace_file(*disk, concat(files, '/', apply::restored_file), checkpoint));
    copy.files.push_back({apply::restored_file, checkpoint.size(), shard::add_to_checksum(0, checkpoint)});

    BackupAccess access = TRY(restore.read_access(copy));
    std::vector<std::string> sections, removed, revoked;
    for (const std::string& name : access.links) {
        // No mark records a link, so a part of the log that was not read may have revoked any of them.
        if (!later.links.contains(name) && later.unchecked.empty()) continue;
        sections.push_back(log::encode_section(log::ObjectDrop{apply::dashboard_link_kind, name}));
        revoked.push_back(name);
    }
    for (const archive::Mark& mark : later.marks) {
        if (mark.kind != archive::Mark::Kind::key || access.keys.erase(mark.what) == 0) continue;
        sections.push_back(log::encode_section(log::ObjectDrop{std::string(login::key_kind), mark.what}));
        removed.push_back(mark.what);
    }
    TRY(restore.install(copy, access, holds, history.id, std::move(sections)));

    console.say("restored to ", printable(data_dir), ": history ", printable(history.id), ", up to index ",
                shard_index_text(copy.shard, reached.index), " of ", record::format_rfc3339(reached.append_time_ms));
    if (point.time_ms && reached.index == history.end() && reached.append_time_ms < *point.time_ms)
        console.say("warning: that is the end of the history, and it is before the time of --to");
    if (!removed.empty())
        console.say("These keys were removed later, and stay removed: ", printable(join_with(removed, ", ")));
    if (!revoked.empty())
        console.say("The links to these dashboards were or may have been revoked later, so they no longer work: ",
                    printable(join_with(revoked, ", ")));
    for (const LogIndex index : later.missing)
        console.say("warning: ", printable(archive::marks_path(history.id, index)),
                    " is missing, so the restore has read it from the log");
    for (const std::string& why : later.unchecked)
        console.say("warning: the restore may have missed a later DELETE, or the removal of a key: ", printable(why));
    if (!later.unchecked.empty() && !access.keys.empty())
        console.say("warning: before you resume, remove each stored key that should no longer work. The copy has: ",
                    printable(join_with(std::vector(access.keys.begin(), access.keys.end()), ", ")));
    for (const archive::Mark& mark : later.marks) {
        if (mark.kind == archive::Mark::Kind::deletion)
            console.say("warning: the copy still has what was deleted at ", record::format_rfc3339(mark.time_ms),
                        ". If that was an erasure, repeat it: ", printable(mark.what));
    }
    tell_needed_connections(console, access, data_dir);
    if (holds) tell_hold(console);
    return {};
}

Result<Exit> run_archive_restore(const Call& call, ArchiveOptions options) {
    const archive::Point point = TRY(read_restore_point(options));
    archive::Reader reader = TRY(open_archive(call, options));
    const auto histories = restorable_histories(reader, options);
    if (!histories) return report_archive_error(call.console, histories.error());
    if (histories.value().size() > 1) {
        std::vector<std::string> ids;
        std::set<ShardId> shards;
        for (const archive::Listing& history : histories.value()) {
            ids.push_back(printable(history.id));
            if (const Result<ShardId> shard = reader.shard_of(history)) shards.insert(shard.value());
        }
        return make_error(Errc::invalid_argument, "the archive has several histories (", join_with(ids, ", "),
                          "): look at `weir archive ls`, and choose one with --history",
                          shards.size() > 1 ? " or --shard" : "");
    }
    const Status restored =
        restore_history(call.console, reader, histories.value().front(), point, call.data_dir(), options.rejoins);
    return restored ? Exit::ok : report_archive_error(call.console, restored.error());
}

// ---- resume

// Each shard has its own hold, and a node ends only that of its own shard.
void say_held_shards(const Asking& ask) {
    const auto held = try_select(ask.client, "SELECT shard FROM sys.archive WHERE state = 'held' ORDER BY shard");
    if (!held)
        return ask.console.say("Other shards may still be on hold: not all of them answered. See `weir status`.");
    for (const std::vector<Cell>& row : held->rows)
        ask.console.say("Shard ", printable(row.at(0).text),
                        " is still on hold: run `weir archive resume` against one of its nodes.");
}

Exit run_archive_resume(const Asking& ask, bool is_confirmed, bool detaches) {
    std::string path = is_confirmed ? "/v1/archive/resume?yes=true" : "/v1/archive/resume";
    if (detaches) path += is_confirmed ? "&detach=true" : "?detach=true";
    const Client::Outcome answer = ask.client.post(path, "application/json", "");
    if (!answer.ok()) {
        const Exit exit = report(ask.console, answer.problem);
        if (answer.answer.status == 409) say_held_shards(ask);  // this shard is not on hold
        return exit;
    }
    const Json told = parse_or_null(answer.answer.body);
    RowSet rows{{"kind", "name", "effect"}};
    for (const Json& one : member(told, "starts")) {
        rows.rows.push_back({text_cell(string_of(member(one, "kind"))), text_cell(string_of(member(one, "name"))),
                             text_cell(string_of(member(one, "effect")))});
    }
    if (!rows.rows.empty() || ask.format != OutputFormat::table) print_rows(ask.console, rows, ask.format);
    if (!is_confirmed) {
        ask.console.say(detaches
                            ? "The shard is still on hold. To end that, add --yes."
                            : "The shard is still on hold. Make sure that the original no longer runs, and add --yes.");
        return Exit::conflict;
    }
    ask.console.say("The hold of this shard has ended. Each sink still waits for RESUME SINK.");
    say_held_shards(ask);
    return Exit::ok;
}

}  // namespace

Result<archive::Reader> open_archive(const Call& call, const ArchiveOptions& options) {
    const std::string path = options.config.empty() ? call.variable("WEIR_CONFIG") : options.config;
    const server::ConfigFile file = path.empty() ? server::ConfigFile() : TRY(server::read_config(path));
    const connection::Connection to = TRY(server::load_connection(call.environment, file, options.connection));
    TRY(server::check_archive_connection(to));
    return patient_reader(to);
}

Result<archive::Point> read_restore_point(ArchiveOptions& options) {
    if (options.to.empty()) return archive::Point();
    if (options.to.ends_with(" UTC"))
        if (const auto time_ms = record::parse_time(options.to)) return archive::Point{.time_ms = time_ms};
    for (const char* minutes : {"", ":00"})  // PostgreSQL's clients print an offset without them
        if (const auto time_ms = record::parse_rfc3339(options.to + minutes)) return archive::Point{.time_ms = time_ms};
    const std::size_t colon = options.to.find(':');
    const auto shard = number_from<std::uint16_t>(std::string_view(options.to).substr(0, colon));
    const auto index = number_from<std::uint64_t>(std::string_view(options.to).substr(colon + 1));
    if (colon == std::string::npos || !shard || !index)
        return Error{Errc::invalid_argument,
                     "--to must be a time with Z or an offset, such as 2026-03-01T14:30:00Z, or an index of "
                     "`weir archive ls` such as 0:812"};
    if (options.shard >= 0 && options.shard != *shard)
        return make_error(Errc::invalid_argument, "--to is an index of shard ", *shard, ", but --shard is ",
                          options.shard);
    options.shard = *shard;
    return archive::Point{.index = LogIndex(*index)};
}

Result<std::vector<archive::Listing>> restorable_histories(archive::Reader& reader, const ArchiveOptions& options) {
    std::vector<archive::Listing> chosen, histories = TRY(find_histories(reader, options));
    for (archive::Listing& history : histories) {
        if (history.end().value != 0 && (options.shard < 0 || TRY(reader.shard_of(history)).value == options.shard))
            chosen.push_back(std::move(history));
    }
    if (!chosen.empty()) return chosen;
    return make_error(Errc::not_found, options.history.empty() ? "the archive" : "history " + options.history,
                      " has nothing to restore", options.shard < 0 ? "" : concat(" of shard ", options.shard));
}

Result<apply::CopyPoint> fetch_log(os::Disk& disk, const std::string& files, archive::Reader& reader,
                                   const archive::Listing& history, const archive::Base& base,
                                   const archive::Point& point) {
    const auto file = TRY(disk.open(concat(files, '/', shard::log_rest_file), os::OpenMode::create_new));
    std::uint64_t at = 0;
    return reader.read_log(history, base, point, [&](std::string_view stored) {
        return file->write_at(std::exchange(at, at + stored.size()), {&stored, 1});
    });
}

Status restore_if_empty(const Console& console, const server::Settings& settings) {
    if (settings.archive.restore.empty()) return {};
    const auto disk = os::make_real_disk();
    if (!TRY(Restore::may_begin(*disk, settings.data_dir))) return {};
    archive::Reader reader = patient_reader(TRY(settings.connections->named(settings.archive.to)));
    const archive::Listing history = TRY(archive::newest_successor(reader, settings.archive.restore));
    return restore_history(console, reader, history, {}, settings.data_dir, false, !settings.archive.resumes);
}

void declare_archive(Command& weir) {
    Command& command = weir.add("archive", "list, verify and restore the continuous backup");
    command.help = {
        "ls|verify|restore|undo NAME | resume",
        "  weir archive ls vault --config /etc/weir.toml\n"
        "  weir archive restore vault --config /etc/weir.toml --data new --to 0:812\n"
        "  weir archive undo vault --config /etc/weir.toml --object orders\n"
        "  weir archive resume --yes\n",
        "NAME is a connection of the settings, as in archive.to. Undo and resume need a server. A restored copy is on\n"
        "hold: it answers queries, but takes no events, expires nothing and runs no source, sink or alert.\n"};
    auto& options = command.keep<ArchiveOptions>();
    Command& list = command.add("ls", "list the bases, DROPs, DELETEs and gaps of each history");
    Command& verify = command.add("verify", "read every object, and check that nothing is damaged or missing");
    Command& restore = command.add("restore", "make a new data directory as of a moment", Effect::write);
    for (Command* part : {&list, &verify, &restore}) {
        part->required("NAME", &options.connection, "connection of the archive");
        part->option("--config", &options.config, "FILE", "configuration file in TOML (WEIR_CONFIG)");
        if (part != &list) part->option("--history", &options.history, "ID", "only this history");
    }
    list.with_output().action = [&](const Call& call) -> Result<Exit> {
        const OutputFormat format = TRY(call.format());
        archive::Reader reader = TRY(open_archive(call, options));
        return run_archive_list(call.console, reader, options, format);
    };
    verify.action = [&](const Call& call) -> Result<Exit> {
        archive::Reader reader = TRY(open_archive(call, options));
        const Result<Exit> verified = verify_archive(call.console, reader, options);
        return verified ? verified.value() : report_archive_error(call.console, verified.error());
    };
    restore.with_data_dir().option("--to", &options.to, "POINT", "a time in RFC 3339, or an index; default: the end");
    restore.option("--shard", &options.shard, "N", "which of several shards").between(0, UINT16_MAX);
    restore.flag("--rejoin", &options.rejoins, "it replaces shard 0 of a cluster whose other shards still run");
    restore.action = [&](const Call& call) { return run_archive_restore(call, options); };
    declare_undo(command, options);
    Command& resume = command.add("resume", "end the hold of a restored server", Effect::destroy);
    resume.flag("--yes", &options.is_confirmed, "do it; without this, only list what would start");
    resume.flag("--detach", &options.detaches, "for a copy beside the original: pause connectors, silence alerts");
    resume.with_output().asks(
        [&](const Asking& ask) { return run_archive_resume(ask, options.is_confirmed, options.detaches); });
}

}  // namespace weir::cli
