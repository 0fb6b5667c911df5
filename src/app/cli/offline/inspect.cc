#include "cli/offline/inspect.h"

#include "base/limits.h"
#include "cli/client/client.h"
#include "cli/command.h"
#include "cli/offline/offline.h"
#include "consensus/group.h"
#include "durable/checkpoint.h"
#include "durable/look.h"
#include "log/entry.h"
#include "log/segment_file.h"
#include "log/wal.h"
#include "record/batch.h"
#include "record/time.h"
#include "server/identity.h"
#include "stream/state_store.h"

#include <algorithm>
#include <cstring>
#include <map>
#include <optional>
#include <utility>
#include <variant>

namespace weir::cli {
namespace {

constexpr std::size_t rows_at_once = 1000;
constexpr std::size_t statement_shown_bytes = 60;

// Rows go out in pieces, so that a large log costs no memory; a table's columns are as wide as a piece needs.
class Output {
  public:
    Output(const Console& console, OutputFormat format, std::vector<std::string> names)
        : console_(console), format_(format), rows_{.names = std::move(names)} {}
    // False: the reader has gone.
    bool add(std::vector<Cell> row) {
        rows_.rows.push_back(std::move(row));
        return rows_.rows.size() < rows_at_once || flush();
    }
    void close() {
        if (!began_ || !rows_.rows.empty()) flush();
        if (format_ == OutputFormat::json) console_.write("\n]\n");
        console_.flush();
    }

    bool is_empty() const { return !began_ && rows_.rows.empty(); }

    // SQL within a cell. A table has room for its beginning; programs get it as it is, a terminal without what would
    // move its cursor.
    std::string shown(const std::string& sql) const {
        if (format_ != OutputFormat::table) return console_.out_is_terminal ? printable(sql) : sql;
        if (sql.size() <= statement_shown_bytes) return printable(sql);
        return printable(sql.substr(0, statement_shown_bytes)) + "...";
    }

  private:
    bool flush() {
        const bool goes_on = std::exchange(began_, true);
        std::string text = format_rows(rows_, format_, console_.line_width_max());
        if (format_ == OutputFormat::csv && goes_on) text.erase(0, text.find('\n') + 1);
        if (format_ == OutputFormat::json) {
            // All pieces are one array: "[\n" and "\n]\n" stand around the first and the last.
            const std::string rows = rows_.rows.empty() ? "" : text.substr(2, text.size() - 5);
            text = (goes_on ? ",\n" : "[\n") + rows;
        }
        rows_.rows.clear();
        return console_.write(text) && console_.flush();
    }

    const Console& console_;
    OutputFormat format_;
    RowSet rows_;
    bool began_ = false;
};

Cell number(std::integral auto value) {
    return number_cell(std::to_string(value));
}

Cell time_of(std::int64_t ms) {
    return ms == INT64_MIN || ms == INT64_MAX ? Cell() : text_cell(record::format_rfc3339(ms));
}

// What a section of an entry brings, in a few words.
struct SectionWords {
    const Output& out;
    std::string operator()(const log::BatchSection& s) const {
        return concat(people_count_of(s.count, "event"), " of ", s.stream.file_text(), " at ", s.partition, ":",
                      s.base_offset);
    }
    std::string operator()(const log::CountsSection& s) const {
        return concat("counts of ", s.stream.file_text(), ": ", s.duplicate, " duplicate, ", s.refused, " refused",
                      s.bad_times > 0 ? concat(", ", s.bad_times, " with a bad time") : "");
    }
    std::string operator()(const log::CatalogPut& s) const { return "create " + printable(s.name); }
    std::string operator()(const log::CatalogDrop& s) const { return "drop " + s.id.file_text(); }
    std::string operator()(const log::DefineStream& s) const {
        return concat("stream ", s.id.file_text(), " ", printable(s.name), " version ", s.version,
                      s.rebuild ? ", rebuilt: " : ": ", out.shown(s.statement));
    }
    std::string operator()(const log::RenameStream& s) const {
        return concat("stream ", s.id.file_text(), s.other.is_null() ? " is renamed to " : " swaps with ",
                      printable(s.name));
    }
    std::string operator()(const log::DefineView& s) const {
        return concat("view ", s.id.file_text(), " ", printable(s.name), ": ", out.shown(s.statement));
    }
    std::string operator()(const log::Refresh& s) const {
        constexpr std::array steps{"a run has ended", "a run is late", "a run is asked for", "its rows are erased"};
        return concat("refresh of view ", s.view.file_text(), ": ", steps.at(static_cast<std::size_t>(s.step)));
    }
    std::string operator()(const log::RenameView& s) const {
        return concat("view ", s.id.file_text(), " has new names: ", out.shown(s.statement));
    }
    std::string operator()(const log::DropStream& s) const { return "drop stream " + s.id.file_text(); }
    std::string operator()(const log::DropView& s) const { return "drop view " + s.id.file_text(); }
    std::string operator()(const log::Retain& s) const { return "retain " + s.stream.file_text(); }
    std::string operator()(const log::Produced& s) const {
        return concat("producer ", s.producer, " up to sequence ", s.last_sequence);
    }
    std::string operator()(const log::NewProducer&) const { return "new producer"; }
    std::string operator()(const log::Transaction& s) const { return "transaction " + printable(s.name); }
    std::string operator()(const log::StagingStep& s) const {
        return concat("step of the transaction of producer ", s.producer);
    }
    std::string operator()(const log::Trim& s) const {
        return concat("partition ", s.partition, " of ", s.stream.file_text(), " starts at ", s.offset);
    }
    std::string operator()(const log::Remove& s) const {
        return concat("remove ", people_count_of(std::ssize(s.offsets), "range"), " of offsets from partition ",
                      s.partition, " of ", s.stream.file_text());
    }
    std::string operator()(const log::Retract& s) const {
        return concat(s.step == log::Retract::Step::rebuild ? "delete events of " : "prepare to delete events of ",
                      s.stream.file_text(), ": ", s.rebuilt.size(), " flows rebuilt, ", s.kept.size(), " kept");
    }
    std::string operator()(const log::Undo& s) const { return concat("a step of an undo, ", s.step.size(), " bytes"); }
    std::string operator()(const log::Compact& s) const { return "compact " + s.stream.file_text(); }
    std::string operator()(const log::Erase& s) const {
        if (s.step == log::Erase::Step::round) return "erase the history of deleted rows";
        if (s.step == log::Erase::Step::tombstones) return "hide the history of deleted rows of " + s.flow.file_text();
        return concat("delete ", std::max(s.keys.size(), s.row_keys.size()), " keys of ", s.flow.file_text());
    }
    std::string operator()(const log::Mark& s) const { return "mark: " + out.shown(s.statement); }
    std::string operator()(const log::Tick& s) const { return "tick of " + s.stream.file_text(); }
    std::string operator()(const log::Flush& s) const { return "flush " + s.view.file_text(); }
    std::string operator()(const log::ObjectPut& s) const {
        return concat("save ", printable(s.kind), " ", printable(s.name),
                      s.body.empty() ? "" : ": " + out.shown(s.body[0]));
    }
    std::string operator()(const log::ObjectDrop& s) const {
        return concat("drop ", printable(s.kind), " ", printable(s.name));
    }
    std::string operator()(const log::GroupGeneration& s) const {
        return concat("group ", printable(s.group), ": generation ", s.generation, ", ",
                      people_count_of(std::ssize(s.members), "member"));
    }
    std::string operator()(const log::GroupEpoch& s) const {
        return concat("group ", printable(s.group), ": epoch ", s.epoch, ", ",
                      people_count_of(std::int64_t{s.all_members}, "member"));
    }
    std::string operator()(const log::GroupCommit& s) const {
        return concat("group ", printable(s.group), ": commit ", people_count_of(std::ssize(s.offsets), "offset"));
    }
    std::string operator()(const log::GroupDrop& s) const {
        return (s.partitions.empty() ? "drop group " : "drop offsets of group ") + printable(s.group);
    }
    std::string operator()(const log::ActivityRows& s) const {
        return concat(people_count_of(std::ssize(s.audit), "audit row"), " and the usage of ",
                      people_count_of(std::ssize(s.usage), "key"), " from ", printable(s.node));
    }
    std::string operator()(const log::Leap& s) const {
        return concat("append time jumps to ", record::format_rfc3339(s.to_ms), ", by ", s.by_ms, " ms");
    }
    std::string operator()(const log::Relayed& s) const {
        return concat("request ", s.number, " relayed by another node, run ", s.start);
    }
    std::string operator()(const log::RaiseFormat& s) const { return "raise to " + format_text(s.to); }
    std::string operator()(const log::ChangeOmissions& s) const {
        constexpr std::array words{"resend unmatched events", "discard unmatched events", "accept omissions"};
        return concat(words.at(static_cast<std::size_t>(s.change)), " of ", s.flow.file_text());
    }
    std::string operator()(const log::StopFlow& s) const { return "stop flow " + s.flow.file_text(); }
    std::string operator()(const log::ViewLive& s) const { return "view live " + s.view.file_text(); }
};

Status dump_wal(os::Disk& disk, const std::string& data_dir, Output& out) {
    const std::string dir = data_dir + "/wal";
    log::WalContents wal;
    Status whole = log::read_wal(disk, dir, wal);  // or where it is damaged: what stands before is shown all the same
    for (const auto& [shard, recovered] : wal.shards) {
        for (const log::RecoveredEntry& entry : recovered.entries) {
            const std::string payload = TRY(log::read_entry(disk, dir, entry.place));
            std::string what = "Raft entry";
            Cell when;
            if (entry.entry_type == static_cast<std::uint8_t>(consensus::EntryType::command)) {
                const Result<log::Entry> decoded = log::decode_entry(payload);
                what = decoded ? "" : "unreadable: " + decoded.error().detail;
                if (decoded) {
                    when = time_of(decoded.value().append_time_ms);
                    for (const log::Section& section : decoded.value().sections)
                        what += (what.empty() ? "" : "; ") + std::visit(SectionWords{out}, section);
                }
            }
            if (!out.add({number(shard.value), number(entry.index.value), number(entry.term.value),
                          number(payload.size()), when, text_cell(what)}))
                return {};
        }
    }
    return whole;
}

// Hands the state store of a directory to `dump`, where a checkpoint was made.
Status dump_store(os::Disk& disk, const std::string& data_dir, Status (*dump)(stream::StateStore&, Output&),
                  Output& out) {
    const std::string name = concat("shards/", server::shard_of_directory(disk, data_dir).value, "/state");
    if (!TRY(disk.exists(concat(data_dir, "/", name, "/data.mdb")))) return {};
    TempCleaner temp_cleaner;
    apply::SideCopy copies = TRY(apply::SideCopy::make(disk, data_dir));
    temp_cleaner.watch(copies.folder());
    const auto look = [&]() -> Status {
        const std::string dir = TRY(copies.state(name));
        TRY(try_state(disk, dir));
        return dump(*TRY(stream::open_lmdb(dir, state_map_bytes)), out);
    };
    Status looked = look();
    return looked ? looked : Status(copies.named(std::move(looked).error()));
}

std::string partition_words(const log::PartitionState& state) {
    if (state.start_offset == state.end_offset) return concat("empty; the next offset is ", state.end_offset);
    return concat("offsets ", state.start_offset, " to ", state.end_offset - 1, " in ",
                  people_count_of(std::ssize(state.segments), "segment"));
}

void dump_record(std::string_view key, std::string_view value, Output& out) {
    const auto add = [&](const std::string& part, const std::string& holds) {
        out.add({text_cell(id_in_key(key).file_text()), text_cell(part), text_cell(holds)});
    };
    if (key[0] == 's') {
        const Result<apply::StreamRecord> record = apply::StreamRecord::decode(value);
        if (!record) return add("unreadable", record.error().detail);
        const apply::StreamRecord& stream = record.value();
        add("stream", printable(stream.name) + ": " + out.shown(stream.statement));
        for (std::size_t i = 0; i < stream.partitions.size(); ++i)
            add(concat("partition ", i), partition_words(stream.partitions[i]));
        add("dead letters", partition_words(stream.dead));
        add("journal", concat(people_count_of(std::ssize(stream.journal.files), "file"), ", last index ",
                              stream.journal.last_index.value));
        for (const dedup::RunState& run : stream.runs)
            add(concat("dedup run ", run.number),
                concat(people_count_of(static_cast<std::int64_t>(run.count), "id"), " of bucket ", run.bucket));
        for (const dedup::RunState& run : stream.past_runs)
            add(concat("past run ", run.number), people_count_of(static_cast<std::int64_t>(run.count), "id") +
                                                     " of events until " + record::format_rfc3339(run.bucket));
    } else if (key[0] == 'v') {
        const Result<apply::ViewRecord> record = apply::ViewRecord::decode(value);
        if (!record) return add("unreadable", record.error().detail);
        const apply::ViewRecord& view = record.value();
        add("view", concat(printable(view.name), " of ", view.stream.file_text(), ", ", printable(view.state.text())));
    }
}

Status dump_checkpoint(stream::StateStore& state, Output& out) {
    if (const std::optional<std::string> applied = TRY(state.get(apply::applied_key))) {
        const apply::AppliedRecord record = TRY(apply::AppliedRecord::decode(*applied));
        out.add(
            {text_cell("0"), text_cell("applied"),
             text_cell(concat("index ", record.index.value, ", term ", record.term.value, ", append time ",
                              record::format_rfc3339(record.append_time_ms), ", SQLite ", printable(record.engine)))});
    }
    for (const char* kind : {"s", "v"}) {
        TRY(state.scan(kind, [&](std::string_view key, std::string_view value) {
            if (key.size() == 9) dump_record(key, value, out);
            return true;
        }));
    }
    return {};
}

Status dump_state(stream::StateStore& state, Output& out) {
    struct Sum {
        std::int64_t values = 0, bytes = 0;
    };
    std::map<std::pair<std::string, std::string>, Sum> sums;  // as many as there are objects
    TRY(state.scan("", [&](std::string_view key, std::string_view value) {
        const std::map<char, const char*> kinds{
            {'s', "stream"},      {'v', "view"},           {'c', "catalog"},        {'o', "operator state"},
            {'q', "saved query"}, {'k', "catalog object"}, {'g', "consumer group"}, {'x', "staged transaction"}};
        const auto kind = kinds.find(key.empty() ? '\0' : key[0]);
        const bool has_id = key.size() >= 9 && std::string_view("svco").find(key[0]) != std::string_view::npos;
        const std::string id = has_id ? id_in_key(key).file_text() : "0";
        Sum& sum = sums[{id, kind == kinds.end() ? "applied" : kind->second}];
        sum.values += 1;
        sum.bytes += static_cast<std::int64_t>(key.size() + value.size());
        return true;
    }));
    for (const auto& [what, sum] : sums)
        out.add({text_cell(what.first), text_cell(what.second), number(sum.values), number(sum.bytes)});
    return {};
}

Status dump_segment(os::Disk& disk, const std::string& path, Output& out) {
    const auto file = TRY(log::open_segment(disk, path));
    const std::uint64_t size = TRY(file->size());
    std::string bytes;
    Status whole;  // or the first checksum that does not match: what stands behind is shown all the same
    for (std::uint64_t at = 0; at < size;) {
        const auto wrong = [&](const std::string& why) {
            return make_error(Errc::corrupt, path, ", byte ", at, " of ", size, ": ", why);
        };
        bytes.resize(std::min<std::uint64_t>(record::batch_header_bytes, size - at));
        if (TRY(file->read_aside(at, bytes)) < record::batch_header_bytes)
            return wrong("the file ends inside a batch header");
        record::BatchHeader header;
        std::memcpy(&header, bytes.data(), sizeof header);
        const std::int64_t length = std::int64_t{header.batch_length} + 12;
        if (header.magic != 2 || length < static_cast<std::int64_t>(record::batch_header_bytes)) {
            return wrong("no batch starts here");
        }
        if (static_cast<std::uint64_t>(length) > size - at ||
            static_cast<std::uint64_t>(length) > limits::entry_bytes_max) {
            return wrong(concat("the batch has an impossible length of ", length, " bytes"));
        }
        bytes.resize(static_cast<std::size_t>(length));
        if (TRY(file->read_aside(at, bytes)) < bytes.size())
            return wrong("the file was truncated while it was being read");
        const Result<record::BatchView> batch = record::read_batch(bytes);
        if (!batch) return wrong(batch.error().detail);
        const Status crc = record::check_crc(batch.value());
        if (!crc && whole) whole = wrong("the batch's checksum does not match");
        const bool more = out.add({number(at), number(std::int64_t{header.base_offset}),
                                   number(batch.value().next_offset() - std::int64_t{header.base_offset}),
                                   number(length), time_of(header.base_timestamp_ms), time_of(header.max_timestamp_ms),
                                   text_cell(crc ? "ok" : "does not match")});
        if (!more) return {};
        at += static_cast<std::uint64_t>(length);
    }
    return whole;
}

Exit finish(const Console& console, Output& out, const Status& status) {
    if (status || !out.is_empty())
        out.close();
    else if (console.wants_json)
        console.write(error_document(problem_of(status.error())) + '\n');
    if (status) return Exit::ok;
    const bool corrupt = status.error().code == Errc::corrupt;
    console.error(printable(status.error().detail), corrupt ? "weir doctor" : advice_to_look(status.error()));
    return corrupt ? Exit::failed : exit_of(status.error().code);
}

}  // namespace

Exit run_dump(const Console& console, const std::string& data_dir, DumpWhat what, OutputFormat format) {
    const std::unique_ptr<os::Disk> disk = os::make_real_disk();
    const Result<os::DirLock> lock = share_data_dir(*disk, data_dir);
    if (!lock) return tell_unlocked(console, lock.error());
    if (what == DumpWhat::wal) {
        Output out(console, format, {"shard", "index", "term", "bytes", "append_time", "brings"});
        return finish(console, out, dump_wal(*disk, data_dir, out));
    }
    if (what == DumpWhat::checkpoint) {
        Output out(console, format, {"object", "part", "holds"});
        return finish(console, out, dump_store(*disk, data_dir, dump_checkpoint, out));
    }
    Output out(console, format, {"object", "kind", "values", "bytes"});
    return finish(console, out, dump_store(*disk, data_dir, dump_state, out));
}

Exit run_dump_segment(const Console& console, const std::string& path, OutputFormat format) {
    const std::unique_ptr<os::Disk> disk = os::make_real_disk();
    Output out(console, format, {"position", "offset", "count", "bytes", "first_time", "last_time", "checksum"});
    return finish(console, out, dump_segment(*disk, path, out));
}

void declare_inspect(Command& weir) {
    Command& inspect = weir.add("inspect", "show the contents of a stopped server's files");
    inspect.help = {
        "wal | segment FILE | checkpoint | state",
        "  weir inspect wal --data ./weir-data\n"
        "  weir inspect segment weir-data/shards/0/streams/0_2/p0/00000000000000000000.log\n"
        "  weir inspect checkpoint -o ndjson | jq .holds\n",
        "Stop the server first, except for `inspect segment`. If part of a file cannot be read, the part before it\n"
        "is printed and the exit code is 1. To check all data for corruption, use `weir doctor`.\n"};
    inspect.is_minor = true;
    const auto add_dump = [&](DumpWhat what, const char* name, const char* summary) {
        inspect.add(name, summary).with_data_dir().with_output().action = [what](const Call& call) -> Result<Exit> {
            return run_dump(call.console, call.data_dir(), what, TRY(call.format()));
        };
    };
    add_dump(DumpWhat::wal, "wal", "list the write-ahead log entries after the last checkpoint");
    Command& segment = inspect.add("segment", "list the batches in a segment file");
    auto& file = segment.keep<std::string>();
    segment.required("FILE", &file, "DIR/shards/0/streams/ID/pN/OFFSET.log");
    segment.with_output().action = [&](const Call& call) -> Result<Exit> {
        return run_dump_segment(call.console, file, TRY(call.format()));
    };
    add_dump(DumpWhat::checkpoint, "checkpoint",
             "show the checkpoint's streams, views, partitions, journals and dedup runs");
    add_dump(DumpWhat::state, "state", "count the values in the state store by kind");
}

}  // namespace weir::cli
