#include "durable/stored_files.h"

#include "base/limits.h"
#include "base/reason.h"
#include "definitions/tables.h"
#include "durable/checkpoint.h"
#include "log/blank.h"
#include "log/segment_file.h"
#include "record/batch.h"
#include "stream/state_store.h"

#include <algorithm>

namespace weir::apply {
namespace {

constexpr std::uint64_t checked_pages_at_once = 256;
constexpr std::uint64_t listing_map_bytes = 64 * limits::mib;  // LMDB maps more if the file is larger

void add_stored_files(ObjectId id, const StreamRecord& stream, std::vector<StoredFile>& files) {
    using Kind = StoredFile::Kind;
    const auto add = [&](Kind kind, const std::string& path, std::uint64_t bytes) -> StoredFile& {
        return files.emplace_back(StoredFile{kind, path.substr(1), id, stream.name, bytes});
    };
    for (PartitionNo number = dead_letter_partition; number < std::ssize(stream.partitions); ++number) {
        const log::PartitionState& state = stream.partition(number);
        for (std::size_t i = 0; i < state.segments.size(); ++i) {
            const log::SegmentState& segment = state.segments[i];
            const std::string dir = partition_dir("", id, number);
            StoredFile& file = add(Kind::segment, log::segment_path(dir, segment.name()), segment.log_bytes);
            file.partition = number;
            file.is_sealed = i + 1 < state.segments.size() || !state.has_open_segment();
            file.bound = log::segment_bound(state, i);
            const bool has_tail = !file.is_sealed && state.open_index.position < segment.log_bytes;
            file.tail = has_tail ? state.open_index : log::OpenIndexRange{0, segment.log_bytes, segment.min_time_ms};
            const log::ReadBound bound = file.bound;
            if (segment.index_bytes > 0)
                add(Kind::index, log::index_path(dir, segment.name()), segment.index_bytes).bound = bound;
        }
    }
    for (const log::JournalFileState& one : stream.journal.files)
        add(Kind::journal, log::journal_path(stream_dir("", id) + "/journal", one), one.bytes).journal = one;
    for (const auto* runs : {&stream.runs, &stream.past_runs})
        for (const dedup::RunState& run : *runs)
            add(Kind::run, dedup::run_path(stream_dir("", id) + "/dedup", run.number), 0).run = run;
}

// `next`: where to begin, and then the offset behind the last batch that was whole.
Status read_stored_segment(os::Disk& disk, const std::string& path, const log::ReadBound& bound, std::int64_t& next,
                           const Pace& pace) {
    const log::ReadRange range{.from_offset = next, .aside = true, .reports_damage = false};
    const auto reader = TRY(log::PartitionReader::open(disk, os::parent_of(path), bound, range, true));
    while (const auto batch = TRY(reader->next())) {
        next = TRY(record::read_batch(*batch)).next_offset();
        if (pace) TRY(pace(batch->size()));
    }
    return {};
}

Status read_stored_journal(os::Disk& disk, const std::string& path, const StoredFile& file, const Pace& pace) {
    const log::JournalState bound{{file.journal}, LogIndex(UINT64_MAX)};
    const auto reader = TRY(log::JournalReader::open(disk, os::parent_of(path), bound, LogIndex()));
    for (bool has_more = true; has_more;)
        has_more = TRY(reader->next()).has_value();
    return pace ? pace(file.bytes) : Status();
}

Status read_stored_run(os::Disk& disk, const std::string& path, const StoredFile& file, const Pace& pace) {
    const auto run = TRY(dedup::Run::open(disk, path, file.run, true));
    std::vector<dedup::RunEntry> entries;
    for (std::uint64_t page = 0; page < run->page_count(); page += checked_pages_at_once) {
        entries.clear();
        TRY(run->read_pages(page, std::min(checked_pages_at_once, run->page_count() - page), entries));
        if (pace) TRY(pace(entries.size() * sizeof(dedup::RunEntry)));
    }
    return {};
}

}  // namespace

Result<std::vector<StoredFile>> list_stored_files(const std::string& state_dir) {
    return list_stored_files(*TRY(stream::open_lmdb(state_dir, listing_map_bytes)));
}

Result<std::vector<StoredFile>> list_stored_files(stream::StateStore& state) {
    std::vector<StoredFile> files;
    TRY(scan_state(state, "", [&](std::string_view key, std::string_view value) -> Status {
        if (!key.starts_with('s')) return {};
        if (const Result<ObjectId> id = id_of_key(key))
            add_stored_files(id.value(), TRY(StreamRecord::decode(value)), files);
        return {};
    }));
    return files;
}

Status check_stored_file(os::Disk& disk, const std::string& shard_dir, const StoredFile& file, const Pace& pace) {
    const std::string path = shard_dir + '/' + file.path;
    if (file.kind == StoredFile::Kind::index) return log::check_index(disk, path, file.bytes);
    if (file.kind == StoredFile::Kind::journal) return read_stored_journal(disk, path, file, pace);
    if (file.kind == StoredFile::Kind::run) return read_stored_run(disk, path, file, pace);
    std::int64_t next = file.bound.start_offset;
    return read_stored_segment(disk, path, file.bound, next, pace);
}

Status check_copied_file(os::Disk& disk, const std::string& dir, const StoredFile& file) {
    if (file.kind == StoredFile::Kind::index) return {};
    Status checked = check_stored_file(disk, dir, file);
    if (checked || checked.error().code != Errc::not_found) return checked;
    // Missing ids are rebuilt from the events.
    return file.kind == StoredFile::Kind::run
               ? Status()
               : with_reason(Reason::bad_file, make_error(Errc::corrupt, dir, '/', file.path, " is missing"),
                             concat(dir, '/', file.path));
}

UnreadableOffsets find_unreadable(os::Disk& disk, const std::string& shard_dir, const StoredFile& segment) {
    const std::string path = shard_dir + '/' + segment.path;
    UnreadableOffsets lost{segment.bound.start_offset, segment.bound.end_offset};
    (void)read_stored_segment(disk, path, segment.bound, lost.from, {});
    // The first offset from which the rest can be read.
    for (std::int64_t low = lost.from + 1; low < lost.to;) {
        const std::int64_t middle = low + (lost.to - low) / 2;
        if (std::int64_t next = middle; read_stored_segment(disk, path, segment.bound, next, {}))
            lost.to = middle;
        else
            low = std::max(middle, next) + 1;
    }
    return lost;
}

Result<std::int64_t> blank_segment(os::Disk& disk, const std::string& shard_dir, const StoredFile& segment,
                                   const std::vector<StoredFile>& files, const std::string& scratch_path) {
    const std::string path = shard_dir + '/' + segment.path;
    log::DamagedSegment damaged{os::parent_of(path), segment.bound, segment.tail, {}};
    log::JournalState journal{{}, LogIndex(UINT64_MAX)};
    for (const StoredFile& file : files)
        if (file.kind == StoredFile::Kind::journal && file.stream == segment.stream)
            journal.files.push_back(file.journal);
    const std::string journal_dir = stream_dir(shard_dir, segment.stream) + "/journal";
    const auto records = TRY(log::JournalReader::open(disk, journal_dir, journal, LogIndex()));
    while (const auto record = TRY(records->next())) {
        for (const log::JournalBatch& batch : record->batches)
            if (batch.partition == segment.partition && batch.base_offset >= segment.bound.last_segment &&
                batch.base_offset < segment.bound.end_offset)
                damaged.batch_starts.push_back(batch.base_offset);
    }
    // Apply has the newest segment open. A sealed one may be compressed, or be linked into a copy.
    const auto out = TRY(disk.open(segment.is_sealed ? scratch_path : path, os::OpenMode::create));
    const std::int64_t lost = TRY(log::blank_damage(disk, damaged, *out, !segment.is_sealed));
    TRY(out->sync());
    if (segment.is_sealed) TRY(disk.rename(scratch_path, path));
    TRY(disk.sync_dir(damaged.dir));
    (void)disk.remove(concat(path, log::compressed_suffix));
    return lost;
}

}  // namespace weir::apply
