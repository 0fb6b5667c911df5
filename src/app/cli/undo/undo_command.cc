// `weir archive undo`: finds the moment before a removal of data, opens a copy of it in a temporary folder
// (apply/past_shard.h), and brings the object or its events into the running cluster.
#include "base/ascii.h"
#include "base/format_rules.h"
#include "base/semantics_rules.h"
#include "binder/tokens.h"
#include "cli/offline/archive_command.h"
#include "cli/offline/offline.h"
#include "cli/offline/restore.h"
#include "cli/undo/undo.h"
#include "cli/undo/undo_marks.h"
#include "definitions/plain_view.h"
#include "definitions/stored_sql.h"
#include "definitions/tables.h"
#include "os/real_disk.h"
#include "os/temp_folder.h"
#include "record/time.h"
#include "shard/new_log.h"
#include "sql/statement.h"
#include "syntax/semantics_clause.h"

#include <algorithm>
#include <filesystem>
#include <system_error>
#include <utility>
#include <variant>

namespace weir::cli {
namespace {

using catalog::LiveShard;
using MarkKind = archive::Mark::Kind;

constexpr std::int64_t archive_lag_us_max = 15'000'000;

// The copy of a moment, in `files` below the temporary folder.
struct FetchedMoment {
    shard::CopyManifest copy;
    std::vector<LiveShard::Deletion> deletions = {};  // after the moment, without the one that is undone
    LogIndex deletions_end = {};                      // up to here, that list is complete
    std::optional<std::set<ObjectId>> reached = std::nullopt;
    std::vector<archive::Mark> marks = {};  // of the whole history, without those of rows
    std::optional<archive::Mark> removal = std::nullopt;
    // The number of rows that `removal` erased, if it is an erasing DELETE whose count is known.
    std::optional<std::int64_t> erased = std::nullopt;
};

// Also removes the folders of killed commands, which hold a whole shard's data. A running command locks its folder.
Result<os::TempFolder> make_undo_folder(const std::string& parent) {
    namespace fs = std::filesystem;
    std::error_code failed, ignored;
    for (fs::directory_iterator at(parent, failed), end; !failed && at != end; at.increment(failed)) {
        const bool is_left = at->path().filename().string().starts_with("weir-undo-") &&
                             fs::is_directory(at->symlink_status(ignored)) && fs::exists(at->path() / "files", ignored);
        if (is_left && os::DirLock::take(at->path().string())) fs::remove_all(at->path(), ignored);
    }
    return prefixed(os::TempFolder::make(parent, "undo"), "the temporary copy needs a folder (TMPDIR): ");
}

bool forgets_ids_of(const std::string& statement, const std::string& then, const std::string& now) {
    const std::optional<sql::DeleteRows> deletion = sql::recorded_deletion(statement);
    return deletion && deletion->forgets_ids && (same_text(deletion->name, then) || same_text(deletion->name, now));
}

class UndoCommand {
  public:
    UndoCommand(const Call& call, ArchiveOptions source, const UndoOptions& options, UndoServer& server)
        : call_(call), source_(std::move(source)), options_(options), server_(server) {}

    Result<Exit> run(const archive::Point& point, std::int64_t retain_ms, OutputFormat format) {
        if (options_.cancels) return cancel();
        const os::TempFolder folder = TRY(make_undo_folder(call_.variable("TMPDIR", "/var/tmp")));
        const os::DirLock lock = TRY(os::DirLock::take(folder.path()));
        const std::string files = folder.path() + "/files";
        const FetchedMoment fetched =
            TRY(options_.backup.empty() ? from_archive(folder.path(), point) : from_backup(folder.path()));
        const shard::CopyManifest& copy = fetched.copy;
        const auto past =
            TRY(apply::PastShard::open(*disk_, *call_.console.clock,
                                       {files, copy.shard, copy.point.index, {copy.hash_seed}, state_map_bytes, [this] {
                                            return server_.pause();
                                        }}));
        TRY(shard::read_rest_entries(*disk_, files, [&past](Term term, std::optional<std::string_view> command) {
            return past->replay(term, command);
        }));
        TRY(past->end_replay());
        call_.console.say("The moment is index ", copy.shard.value, ':', past->moment().value, ", of ",
                          record::format_rfc3339(past->moment_ms()), '.');

        Undoing undo{
            call_.console,       options_,  server_,        *past, TRY(server_.look(copy.shard)), source_.is_confirmed,
            !source_.to.empty(), retain_ms, fetched.reached};
        if (!undo.live.comes_from({copy.hash_seed}, copy.members.logs, past->moment()))
            return Error{Errc::conflict,
                         "that moment is not in the past of this cluster. It belongs to another one, or a restore "
                         "has left it out: check --server"};
        undo.removal = fetched.removal;
        const record::StreamPtr object = object_of(undo);
        if (object != nullptr && undo.is_of_last_removal() && TRY(has_removed_nothing(undo, *object))) {
            ObjectMarks marks = TRY(marks_of(*reader_, history_));
            return refuse_to_guess(marks, "the last removal has removed nothing");
        }
        if (object != nullptr) TRY(check_replacements(undo, *object, fetched));
        add_deletions(undo, fetched);
        note_other_statements(undo, fetched);
        TRY(bring_back(undo));
        return tell(undo, format);
    }

  private:
    std::string name() const { return options_.as.empty() ? options_.object : options_.as; }

    // A stream may have had another name at that moment.
    record::StreamPtr object_of(const Undoing& undo) const {
        for (const auto& stream : undo.past.definitions().streams)
            if (undo.removal && stream.value->id == undo.removal->object) return stream.value;
        return undo.past.definitions().source(options_.object);
    }

    Result<Exit> cancel() {
        const ShardId shard(static_cast<std::uint16_t>(std::max<std::int64_t>(source_.shard, 0)));
        bool is_found = false;
        for (const LiveShard& live : TRY(server_.look_at_all(shard))) {
            for (const LiveShard::Undo& undo : live.undos) {
                const bool is_aside = same_text(undo.name, name() + replica::set_aside_suffix);
                if (!(is_aside || same_text(undo.name, name())) || !undo.record.is_unfinished()) continue;
                is_found = true;
                if (!options_.is_dry_run) TRY(server_.send(live.shard, {undo.name, {}, 0, 0, apply::UndoCancel()}));
                if (is_aside && live.find(undo.name) != nullptr)
                    call_.console.say("The events that came after the DROP stay in ", sql::quoted_name(undo.name), '.');
            }
        }
        if (is_found) {
            call_.console.say("The unfinished undo of ", printable(name()), options_.is_dry_run ? " would be" : " is",
                              " removed.");
            return Exit::ok;
        }
        return make_error(Errc::not_found, "there is no unfinished undo of ", name(), ": see sys.undos");
    }

    Result<FetchedMoment> from_backup(const std::string& folder) {
        std::string dir = options_.backup;
        if (TRY(disk_->exists(dir + "/shard-0"))) append_all(dir, "/shard-", std::max<std::int64_t>(source_.shard, 0));
        const std::optional<shard::CopyManifest> backup = TRY(shard::read_complete(*disk_, dir));
        if (!backup) return make_error(Errc::not_found, "there is no complete backup in ", dir);
        TRY(server_.look(backup->shard));
        return FetchedMoment{TRY(fetch(folder, [&](const shard::CopyRequest& request) -> Result<std::string> {
            if (request.kind != shard::CopyRequest::Kind::read) return backup->encode();
            return shard::read_piece(*disk_, dir + "/files", *backup, request);
        }))};
    }

    Result<shard::CopyManifest> fetch(const std::string& folder, const shard::AskSender& ask) {
        return fetch_copy(call_.console, *disk_, folder, [&](const shard::CopyRequest& request) -> Result<std::string> {
            TRY(server_.pause());
            return ask(request);
        });
    }

    // Returns the histories that the cluster writes, once they have what it had committed. An archive may also hold
    // those of its earlier lives, and of copies for tests.
    Result<std::vector<archive::Listing>> current_histories(archive::Reader& reader) {
        std::vector<archive::Listing> all = TRY(restorable_histories(reader, source_)), current;
        for (archive::Listing& history : all) {
            const Result<LiveShard> live = server_.look(TRY(reader.shard_of(history)));
            if (!live && server_.was_refused() && all.size() > 1) continue;  // its shard was removed
            if (!live) return live.error();
            const bool is_written = live.value().history == history.id;
            if (!is_written && (all.size() > 1 || (source_.history.empty() && !live.value().history.empty()))) continue;
            const std::int64_t until_us = call_.console.clock->monotonic_us() + archive_lag_us_max;
            while (is_written && history.end() < live.value().index && call_.console.clock->monotonic_us() < until_us) {
                TRY(server_.pause(250));
                history = TRY(archive::list_history(reader.store(), history.id, ""));
            }
            if (is_written && history.end() < live.value().index && source_.to.empty())
                return make_error(Errc::conflict,
                                  "the archive is behind the server, so it may lack the last DROP or "
                                  "DELETE: see sys.archive, or name the moment with --to");
            current.push_back(std::move(history));
        }
        if (!current.empty()) return current;
        return Error{
            Errc::not_found,
            "the server writes no history of this archive: look at `weir archive ls`, and choose one with --history"};
    }

    Result<ObjectMarks> marks_of(archive::Reader& reader, const archive::Listing& history) {
        return ObjectMarks(reader, history, TRY(reader.marks(history, {})),
                           TRY(server_.look(TRY(reader.shard_of(history)))), options_.object);
    }

    // Lists the last statements, and returns the error that asks the user to choose one of them.
    Error refuse_to_guess(ObjectMarks& marks, const std::string& doubt) const {
        std::string command = concat("weir archive undo ", source_.connection, " --object ", options_.object);
        if (!source_.config.empty()) append_all(command, " --config ", source_.config);
        call_.console.say("These are the last statements that changed ", printable(options_.object),
                          ". An earlier DELETE may have erased data on purpose.");
        for (const std::string& line : TRY(marks.candidates(command)))
            call_.console.say("  ", printable(line));
        return make_error(Errc::conflict, doubt, "; nothing was changed: choose one of the statements above with --to");
    }

    // The mistake may be an import that has replaced rows. An undo in place cannot bring their old values back.
    Status check_replacements(Undoing& undo, const record::Stream& object, const FetchedMoment& fetched) {
        const std::string advice = concat("--as ", options_.object, "_before");
        if (undo.is_of_last_removal() && fetched.erased && TRY(count_replacements(undo, object, *fetched.erased)) > 0) {
            ObjectMarks marks = TRY(marks_of(*reader_, history_));
            Error refusal = refuse_to_guess(marks, "rows were replaced after the last DELETE");
            append_all(refusal.detail, ". To get the replaced rows, add --to TIME ", advice);
            return refusal;
        }
        // If no removal follows the moment, no row is missing. Some formats do not list every removal, so the table's
        // changes are also checked for deleted rows.
        if (!undo.has_chosen_moment || undo.removal || TRY(count_replacements(undo, object, 0)) <= 0 ||
            TRY(has_deleted_rows(undo, object)))
            return {};
        return make_error(Errc::conflict, "no row of ", options_.object,
                          " was removed after that moment, and an undo keeps the rows that were replaced; nothing "
                          "was changed: add ",
                          advice, " to restore a copy, and copy its rows back");
    }

    Result<bool> has_deleted_rows(Undoing& undo, const record::Stream& table) {
        const std::string changes = sql::quoted_name(concat(undo.live.find(table.id)->name, apply::changes_suffix));
        return TRY(server_.select_number(concat("SELECT count(*) FROM ", changes, " WHERE _deleted AND _offset >= ",
                                                undo.past.end_offsets(table.id).at(0)))) > 0;
    }

    Result<FetchedMoment> from_archive(const std::string& folder, archive::Point point) {
        archive::Reader& reader = reader_.emplace(TRY(open_archive(call_, source_)));
        const std::vector<archive::Listing> histories = TRY(current_histories(reader));
        if (histories.size() > 1 && !source_.to.empty())
            return Error{Errc::invalid_argument, "the cluster has several shards: name the object's with --shard"};
        const archive::Listing* history = histories.data();
        std::optional<archive::Mark> last;
        for (const archive::Listing& one : histories) {
            if (!source_.to.empty()) break;
            const auto mark = TRY(TRY(marks_of(reader, one)).last_removal());
            if (!mark || (last && mark->time_ms < last->time_ms)) continue;
            last = mark;
            history = &one;
        }
        if (source_.to.empty() && !last)
            return make_error(
                Errc::not_found, "the archive lists no DROP or DELETE of ", options_.object,
                ": look at `weir archive ls`, and name a moment with --to. It does not list the DROP of a "
                "plain view, so name a time before it. For a saved query, an alert or a connector, read "
                "the definition in a copy from `weir archive restore --to`. A flow that CASCADE has "
                "dropped comes back with the object that the DROP named. To see a table as it was before "
                "an UPDATE, use --to with --as");
        history_ = *history;
        ObjectMarks marks = TRY(marks_of(reader, history_));
        if (last) {
            point.index = last->index;
            call_.console.say("The last removal was at ", record::format_rfc3339(last->time_ms), ": ",
                              printable(last->what));
            if (const std::string doubt = TRY(marks.doubt_of(*last)); !doubt.empty())
                return refuse_to_guess(marks, doubt);
        }
        const archive::Base base = TRY(reader.base_before(*history, point));
        FetchedMoment fetched{TRY(fetch(folder, reader.sender_of(*history, base))), {}, history->end()};
        const LogIndex moment = TRY(fetch_log(*disk_, folder + "/files", reader, *history, base, point)).index;
        fetched.marks = TRY(reader.marks(*history, {}));
        fetched.removal = last ? last : TRY(marks.first_removal_after(moment));
        if (const auto& removal = fetched.removal; removal && !last)
            call_.console.say("The first removal after that moment was at ", record::format_rfc3339(removal->time_ms),
                              ": ", printable(removal->what));
        for (const archive::Mark& mark : fetched.marks) {
            if (mark.kind != archive::Mark::Kind::deletion || mark.index < moment) continue;
            if (mark.index != moment || mark != fetched.removal) {
                fetched.deletions.push_back({mark.index, mark.time_ms, mark.what});
            } else if (LoggedDeletion logged = TRY(marks.read_deletion(mark)); logged.end) {
                fetched.reached = std::move(logged.reached);
                fetched.erased = logged.count;
            }
        }
        for (const archive::Mark& mark : TRY(marks.erasing_edits_after(moment)))
            if (mark != fetched.removal) fetched.deletions.push_back({mark.index, mark.time_ms, mark.what});
        return fetched;
    }

    // A DELETE of another object counts, because an erasure could not reach what was missing at that time.
    void add_deletions(Undoing& undo, const FetchedMoment& fetched) const {
        std::vector<LiveShard::Deletion> later = fetched.deletions;
        for (const LiveShard::Deletion& deletion : undo.live.deletions)
            if (deletion.index > std::max(fetched.deletions_end, undo.past.moment())) later.push_back(deletion);
        for (const LiveShard::Deletion& deletion : later)
            undo.risks.push_back(concat("a later DELETE, at ", record::format_rfc3339(deletion.time_ms),
                                        ", does not apply to what comes back. If it was an erasure, check ", name(),
                                        " for the same data afterwards: ", deletion.statement));
    }

    // Looks at the object's other DROPs and DELETEs, before and after the moment.
    void note_other_statements(Undoing& undo, const FetchedMoment& fetched) const {
        const record::StreamPtr object = object_of(undo);
        const LiveShard::Object* const now = object ? undo.live.find(object->id) : nullptr;
        const auto note_later = [&](LogIndex index, const std::string& statement) {
            if (index >= undo.past.moment() &&
                forgets_ids_of(statement, object ? object->name : options_.object, now ? now->name : options_.object))
                undo.has_forgotten_ids = true;
        };
        // A deletion has the index of its last entry, but a mark has the index before its first entry.
        for (const LiveShard::Deletion& deletion : undo.live.deletions)
            note_later(LogIndex(deletion.index.value - 1), deletion.statement);
        const archive::Mark* previous = nullptr;
        for (const archive::Mark& mark : fetched.marks) {
            note_later(mark.index, mark.what);
            if (mark.index < undo.past.moment() && mark.kind <= MarkKind::deletion &&
                is_mark_of(mark, options_.object, now))
                previous = &mark;
        }
        if (previous == nullptr) return;
        if (previous->kind == archive::Mark::Kind::deletion)
            undo.previous_delete = {previous->index, previous->time_ms, previous->what};
        else if (now == nullptr && source_.to.empty())
            call_.console.say("An earlier object named ", options_.object, " was dropped at ",
                              record::format_rfc3339(previous->time_ms), ". To restore that one, add --to ",
                              undo.live.shard.value, ':', previous->index.value, '.');
    }

    Status bring_back_plain_view(Undoing& undo, const apply::PlainView& view) const {
        const std::string& new_name = options_.as.empty() ? view.name : options_.as;
        // A view from before an upgrade keeps its results.
        const auto bound = apply::bound_plain_view(*undo.past.definitions().objects, view.name);
        const bool is_old = bound && bound->has_old_rules &&
                            static_cast<Format>(TRY(server_.select_number("SELECT min(format) FROM sys.nodes"))) >=
                                since::corrected_queries;
        const std::string create =
            concat("CREATE VIEW ", sql::quoted_if_needed(new_name), view.columns.empty() ? "" : " ", view.columns,
                   " AS ", is_old ? syntax::with_semantics(view.sql, semantics_of_old_query) : view.sql);
        undo.lines.push_back({new_name, apply::NameType::view, -1, {create}});
        undo.risks.clear();  // they are about events, and a plain view stores none
        if (options_.is_dry_run) return {};
        return server_.select(create, [](const std::vector<Cell>&) { return Status(); });
    }

    Status bring_back(Undoing& undo) const {
        if (const auto view = apply::find_plain_view(*undo.past.definitions().objects, options_.object))
            return bring_back_plain_view(undo, *view);
        const record::StreamPtr object = object_of(undo);
        if (object == nullptr)
            return make_error(Errc::not_found, "shard ", undo.live.shard.value, " had no stream, table or view named ",
                              options_.object,
                              " at that moment. For a saved query, an alert or a connector, read the definition in a "
                              "copy from `weir archive restore --to`");
        if (undo.is_of(MarkKind::column) && options_.as.empty() && undo.removal->index == undo.past.moment() &&
            undo.live.find(name()) != nullptr)
            return make_error(Errc::conflict, "DROP COLUMN cannot be undone in place; nothing was changed: ",
                              object->is_table() ? "add the column again, and use --as to get its values"
                                                 : "add the column again, because the events still have its values",
                              ". To undo an earlier removal, name it with --to");
        const LiveShard::Object* now = options_.as.empty() ? undo.live.find(object->id) : nullptr;
        if (now != nullptr) return undo_delete(undo, *object, *now);
        now = undo.live.find(name());
        if (now == nullptr || TRY(find_newer_events(undo, *object))) return undo_drop(undo, *object);
        const apply::UndoRecord* const record = undo.live.undo_of(now->id);
        const bool is_same = record != nullptr && record->former == object->id && now->id != object->id;
        if (is_same && record->moment == undo.past.moment() && record->state == apply::UndoRecord::State::restored)
            return undo_drop(undo, *object);  // some of its flows may still be missing
        if (is_same && options_.as.empty()) return undo_delete(undo, *object, *now);
        return make_error(Errc::conflict, "another object has the name ", now->name,
                          " now; nothing was changed: choose a new name with --as");
    }

    Exit tell(const Undoing& undo, OutputFormat format) const {
        const Console& console = call_.console;
        RowSet rows{{"object", "kind", "restored", "note"}};
        for (const UndoLine& line : undo.lines) {
            const char* const kind = !line.reader_kind.empty()             ? line.reader_kind.c_str()
                                     : line.type == apply::NameType::view  ? "view"
                                     : line.type == apply::NameType::table ? "table"
                                                                           : "stream";
            rows.rows.push_back({text_cell(line.name), text_cell(kind), known_number(line.count),
                                 known_text(join_with(line.notes, "; "))});
        }
        print_rows(console, rows, format);
        for (const std::string& risk : undo.risks)
            console.say("warning: ", printable(risk));
        if (options_.is_dry_run) console.say("This was a dry run, so nothing was changed.");
        if (options_.is_dry_run || undo.may_change()) return undo.is_partial ? Exit::partial : Exit::ok;
        return console.fail(Exit::conflict, "nothing was changed: read the warnings, and add --yes to go on");
    }

    const Call& call_;
    const ArchiveOptions source_;
    const UndoOptions& options_;
    UndoServer& server_;
    const std::unique_ptr<os::Disk> disk_ = os::make_real_disk();
    std::optional<archive::Reader> reader_;  // these two are set by from_archive()
    archive::Listing history_;
};

Result<Exit> run_undo(const Call& call, ArchiveOptions source, const UndoOptions& options) {
    if (options.object.empty()) return Error{Errc::invalid_argument, "say what to bring back with --object"};
    TRY(sql::check_name(options.object));
    if (!options.as.empty()) TRY(sql::check_name(options.as));
    if (source.connection.empty() == options.backup.empty() && !options.cancels)
        return Error{Errc::invalid_argument, "name either the connection of the archive, or a folder with --backup"};
    if (!options.backup.empty() && !(source.to.empty() && source.history.empty()))
        return Error{Errc::invalid_argument, "a backup has only one moment: leave out --to and --history"};
    const archive::Point point = TRY(read_restore_point(source));
    const std::int64_t retain_ms = options.retain.empty() ? 0
                                   : same_text(options.retain, "forever")
                                       ? record::retain_forever_ms
                                       : TRY(duration_of(options.retain, "--retain"));
    const OutputFormat format = TRY(call.format());
    os::StopSignals stop = TRY(take_stop_signals());
    UndoServer server(call.console, TRY(call.server()), stop.fd());
    const Result<Exit> exit = UndoCommand(call, std::move(source), options, server).run(point, retain_ms, format);
    return unless_stopped(stop, exit ? exit.value() : server.report_error(exit.error()));
}

}  // namespace

void declare_undo(Command& archive, ArchiveOptions& options) {
    Command& undo =
        archive.add("undo", "bring a dropped object or deleted events back into a running server", Effect::write);
    auto& own = undo.keep<UndoOptions>();
    undo.optional("NAME", &options.connection, "connection of the archive");
    undo.option("--object", &own.object, "NAME", "the stream, table or view");
    undo.option("--to", &options.to, "POINT", "a time or an index; default: before its last removal");
    undo.flag("--only", &own.is_only, "with --to, keep a table's later deletions");
    undo.option("--as", &own.as, "NAME", "restore it under this name, without its flows");
    undo.option("--retain", &own.retain, "TIME", "make a shorter RETAIN this long");
    undo.flag("--old-rows", &own.keeps_old_rows, "save the rows of flows that come out differently");
    undo.flag("--dry-run", &own.is_dry_run, "only say what would happen");
    undo.flag("--yes", &options.is_confirmed, "go on in spite of warnings");
    undo.flag("--cancel", &own.cancels, "remove what an interrupted undo has left");
    undo.option("--backup", &own.backup, "DIR", "use this backup instead of the archive");
    undo.option("--config", &options.config, "FILE", "configuration file in TOML (WEIR_CONFIG)");
    undo.option("--history", &options.history, "ID", "use this history");
    undo.option("--shard", &options.shard, "N", "which of several shards").between(0, UINT16_MAX);
    undo.with_output().with_server().action = [&](const Call& call) { return run_undo(call, options, own); };
}

}  // namespace weir::cli
