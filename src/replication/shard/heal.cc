#include "shard/heal.h"

#include "base/limits.h"
#include "base/message.h"
#include "durable/copy.h"
#include "log/segment_file.h"
#include "record/batch.h"

#include <algorithm>
#include <cstring>
#include <optional>
#include <string_view>
#include <utility>

namespace weir::shard {
namespace {

constexpr std::size_t healed_piece_bytes = limits::mib;

// The answer to find_segment.
struct FoundSegment {
    log::SegmentName name;
    std::uint64_t bytes = 0;  // inflated
};

void found_segment_fields(auto& wire, auto& found) {
    wire(found.name.base_offset, found.name.end_offset, found.name.generation, found.bytes);
}

// Rewrites only take records out, so equal sizes nearly always mean equal bytes, whichever removal each node numbered
// its file by. A compressed batch can lose a record and keep its size, so the callers guard against deleted records.
bool has_same_bytes(const FoundSegment& one, const FoundSegment& other) {
    if (one.name.base_offset != other.name.base_offset || one.name.end_offset != other.name.end_offset) return false;
    return one.name.generation == 0 || one.bytes == other.bytes;
}

// A rewrite also does the merges of later entries, so a merged file may have the same generation as one of its parts.
bool can_replace(const log::SegmentName& other, const log::SegmentState& own) {
    if (other.generation != own.generation) return other.generation > own.generation;
    return own.generation > 0 && (other.base_offset < own.base_offset || other.end_offset > own.end_offset);
}

// One node's file of a segment.
class SegmentVersion {
  public:
    SegmentVersion(AskSender ask, std::string path) : ask_(std::move(ask)), path_(std::move(path)) {}

    // The view is valid until the next call. nullopt: the file has no such batch there, or it is damaged.
    std::optional<record::BatchView> batch_at(std::uint64_t position, std::int64_t base_offset) {
        record::BatchHeader header;
        if (!load(position, sizeof header)) return std::nullopt;
        std::memcpy(&header, buffer_.data() + (position - position_), sizeof header);
        const std::size_t bytes = static_cast<std::uint32_t>(header.batch_length) + std::size_t{12};
        if (header.base_offset != base_offset || bytes > limits::batch_bytes_max || !load(position, bytes))
            return std::nullopt;
        const auto batch = record::read_batch(std::string_view(buffer_).substr(position - position_, bytes));
        return batch && record::check_crc(batch.value()) ? std::optional(batch.value()) : std::nullopt;
    }

  private:
    bool load(std::uint64_t position, std::size_t bytes) {
        if (position < position_ || position + bytes > position_ + buffer_.size()) {
            buffer_.clear();
            position_ = position;
        }
        while (!is_gone_ && position_ + buffer_.size() < position + bytes) {
            const std::size_t missing = bytes - buffer_.size();
            Result<std::string> piece = read(std::max(missing, healed_piece_bytes));
            // A compressed file may have its damage in what was only read ahead.
            if (!piece && piece.error().code == Errc::corrupt) piece = read(missing);
            is_gone_ = !piece && piece.error().code != Errc::corrupt && piece.error().code != Errc::io;
            if (!piece || piece.value().empty()) return false;
            buffer_ += piece.value();
        }
        return !is_gone_;
    }

    Result<std::string> read(std::size_t bytes) const {
        const auto length = static_cast<std::uint32_t>(std::min(bytes, copy_piece_bytes));
        return ask_({CopyRequest::Kind::read_segment, path_, {}, length, position_ + buffer_.size()});
    }

    AskSender ask_;
    std::string path_, buffer_;
    std::uint64_t position_ = 0;  // of buffer_
    bool is_gone_ = false;
};

Status write_healed(os::File& file, std::uint64_t position, std::string_view bytes) {
    const std::string_view pieces[] = {bytes};
    return file.write_at(position, pieces);
}

class SegmentHealer {
  public:
    SegmentHealer(os::Disk& disk, const Healing& healing, const apply::StoredFile& segment, log::PartitionState state)
        : disk_(disk),
          healing_(healing),
          segment_(segment),
          state_(std::move(state)),
          partition_(os::parent_of(segment.path)) {}

    Status run() {
        const auto own = std::ranges::find(state_.segments, segment_.bound.last_name(), &log::SegmentState::name);
        if (own == state_.segments.end()) return {};
        const auto at = static_cast<std::size_t>(own - state_.segments.begin());
        TRY(disk_.make_dirs(healing_.scratch_dir));
        const Found found = find(*own);
        Status healed = restore(at, found);
        if (healed) return healing_.adopt({});
        for (std::size_t sender = 0; !healed && sender < found.size(); sender++)
            if (found[sender] && can_replace(found[sender]->name, *own)) healed = take_rewritten(at, sender, found);
        return healed;
    }

  private:
    using Found = std::vector<std::optional<FoundSegment>>;  // by sender
    // `version`: the place of the one that had it.
    using OnBatch = std::function<Status(std::uint64_t position, const record::BatchView&, std::size_t version)>;

    // What each sender has at the first offset of `own` that is still needed.
    Found find(const log::SegmentState& own) const {
        const auto offset = static_cast<std::uint64_t>(std::max(own.base_offset, state_.start_offset));
        Found all;
        for (const AskSender& ask : healing_.senders) {
            const auto answer = ask({CopyRequest::Kind::find_segment, partition_, {}, 0, offset});
            std::optional<FoundSegment>& found = all.emplace_back();
            // Versions before 0.4 do not know the question.
            if (!answer && answer.error().code == Errc::invalid_argument) found = {own.name(), own.log_bytes};
            if (!answer) continue;
            MessageReader in(answer.value());
            found_segment_fields(in, found.emplace());
            if (!in.is_whole()) found.reset();
        }
        return all;
    }

    void add_versions(const FoundSegment& wanted, const Found& found, std::vector<SegmentVersion>& versions) const {
        for (std::size_t sender = 0; sender < found.size(); sender++)
            if (found[sender] && has_same_bytes(wanted, *found[sender]))
                versions.emplace_back(healing_.senders[sender], log::segment_path(partition_, found[sender]->name));
    }

    Status assemble(const FoundSegment& wanted, std::int64_t end_offset, std::vector<SegmentVersion>& versions,
                    const OnBatch& on_batch) const {
        std::int64_t offset = wanted.name.base_offset;
        std::uint64_t position = 0;
        while (position < wanted.bytes) {
            std::optional<record::BatchView> batch;
            std::size_t tried = 0;
            while (!batch && tried < versions.size())
                batch = versions[tried++].batch_at(position, offset);
            if (!batch)
                return make_error(Errc::not_found, "no node has offset ", offset, " of ", partition_, " intact");
            TRY(on_batch(position, *batch, tried - 1));
            position += batch->bytes.size();
            offset = batch->next_offset();
        }
        if (position == wanted.bytes && offset == end_offset) return {};
        return make_error(Errc::corrupt, "the other nodes have other batches in ", segment_.path);
    }

    Result<std::unique_ptr<os::File>> create(const std::string& path, std::uint64_t bytes) const {
        if (TRY(disk_.free_bytes(healing_.dir)) < bytes + healing_.free_bytes_min)
            return make_error(Errc::disk_full, "the disk has no room to heal ", segment_.path);
        auto file = TRY(disk_.open(path, os::OpenMode::create));
        TRY(file->truncate(0));
        return file;
    }

    // Gives the segment the bytes that it had.
    Status restore(std::size_t at, const Found& found) const {
        const log::SegmentState& own = state_.segments[at];
        const bool is_open = at + 1 == state_.segments.size() && state_.has_open_segment();
        const FoundSegment wanted{own.name(), is_open ? segment_.bytes : own.log_bytes};
        std::vector<SegmentVersion> versions;
        versions.emplace_back(
            [this](const CopyRequest& request) { return answer_healer(disk_, healing_.dir, request); }, segment_.path);
        add_versions(wanted, found, versions);
        const std::string path = healing_.dir + '/' + segment_.path, scratch = healing_.scratch_dir + "/restored";
        // Apply appends to the open one, so that is healed in place.
        const auto file = TRY(is_open ? disk_.open(path, os::OpenMode::write) : create(scratch, wanted.bytes));
        std::int64_t records = 0;
        TRY(assemble(wanted, is_open ? segment_.bound.end_offset : state_.end_of(at), versions,
                     [&](std::uint64_t position, const record::BatchView& batch, std::size_t version) {
                         records += batch.header.count;
                         return is_open && version == 0 ? Status() : write_healed(*file, position, batch.bytes);
                     }));
        if (own.generation > 0 && records != own.records)
            return make_error(Errc::not_found, "the other nodes have other records in ", segment_.path);
        TRY(file->sync());
        if (is_open) return {};
        // The plain form is read where both exist, so the rename alone heals. The compactor compresses it again.
        TRY(disk_.rename(scratch, path));
        TRY(disk_.sync_dir(os::parent_of(path)));
        (void)disk_.remove(concat(path, log::compressed_suffix));
        return {};
    }

    // Replaces the segment by that of `sender`. The sender goes on rewriting meanwhile, from its first segment to its
    // last. So it is asked in the opposite order, and no segment that is taken has had fewer removals than a later one.
    Status take_rewritten(std::size_t at, std::size_t sender, Found found) const {
        const log::SegmentName wanted = found[sender]->name;
        const bool has_compaction = std::ranges::any_of(state_.rewrites.waiting, &log::Removal::is_compaction);
        Error changed = make_error(Errc::conflict, "the sender's segments of ", partition_, " have changed");
        std::vector<log::SegmentState> taken;
        for (std::size_t before = 0; before <= (has_compaction ? at : 0); before++) {
            const log::SegmentState& own = state_.segments[at - before];
            if (!taken.empty() && own.base_offset >= taken.back().base_offset) continue;
            if (before > 0) found = find(own);
            if (!found[sender]) return make_error(Errc::not_found, "the sender lacks a segment of ", partition_);
            const log::SegmentName& name = found[sender]->name;
            if (!can_replace(name, own)) continue;
            if (name.generation > state_.rewrites.removals)
                return Error{Errc::building, "this node has not applied the entry of that rewrite yet"};
            if (!taken.empty() && name.end_offset > taken.back().base_offset) return changed;
            taken.push_back(TRY(fetch(*found[sender], found)));
        }
        // A sender that has restarted is back at its last checkpoint.
        found = find(state_.segments[at]);
        if (!found[sender] || found[sender]->name.generation < wanted.generation ||
            wanted.end_offset <= state_.segments[at].base_offset)
            return changed;
        std::ranges::reverse(taken);
        return healing_.adopt(taken);
    }

    // Writes a rewritten segment and its index to the scratch folder.
    Result<log::SegmentState> fetch(const FoundSegment& wanted, Found found) const {
        for (std::optional<FoundSegment>& other : found)
            if (other && other->name.generation < wanted.name.generation) other.reset();  // it lacks a removal
        log::SegmentState made{.base_offset = wanted.name.base_offset,
                               .log_bytes = wanted.bytes,
                               .end_offset = wanted.name.end_offset,
                               .generation = wanted.name.generation};
        std::vector<SegmentVersion> versions;
        add_versions(wanted, found, versions);
        const auto file = TRY(create(log::segment_path(healing_.scratch_dir, wanted.name), wanted.bytes));
        std::string index;
        log::OpenIndexRange range;
        const auto add = [&](std::uint64_t position, const record::BatchView& batch, std::size_t) -> Status {
            if (range.position == position) range.base_offset = batch.header.base_offset;
            auto records = TRY(record::RecordIterator::open(batch, limits::batch_bytes_max));
            for (record::Record one; TRY(records.next(one)); made.records++) {
                range.min_time_ms = std::min(range.min_time_ms, one.timestamp_ms);
                range.max_time_ms = std::max(range.max_time_ms, one.timestamp_ms);
            }
            made.min_time_ms = std::min(made.min_time_ms, range.min_time_ms);
            made.max_time_ms = std::max(made.max_time_ms, range.max_time_ms);
            made.saved_bytes += record::saved_bytes_of(batch.bytes);
            const std::uint64_t end = position + batch.bytes.size();
            if (end - range.position >= log::PartitionOptions().index_interval)
                log::close_index_range(range, end, index);
            return write_healed(*file, position, batch.bytes);
        };
        TRY(assemble(wanted, wanted.name.end_offset, versions, add));
        TRY(file->sync());
        log::close_index_range(range, wanted.bytes, index);
        made.index_bytes = index.size();
        const auto index_file = TRY(create(log::index_path(healing_.scratch_dir, wanted.name), index.size()));
        TRY(write_healed(*index_file, 0, index));
        TRY(index_file->sync());
        return made;
    }

    os::Disk& disk_;
    const Healing& healing_;
    const apply::StoredFile& segment_;
    const log::PartitionState state_;
    const std::string partition_;  // its folder, below the shard's
};

}  // namespace

Status heal_segment(os::Disk& disk, const Healing& healing, const apply::StoredFile& segment) {
    return SegmentHealer(disk, healing, segment, TRY(healing.state())).run();
}

// The receiver checks the content, because it knows what the segment must hold.
Result<std::string> answer_healer(os::Disk& disk, const std::string& shard_dir, const CopyRequest& request) {
    const bool reads = request.kind == CopyRequest::Kind::read_segment;
    if (!apply::is_shard_path(request.name) || !request.name.starts_with("streams/") ||
        request.name.ends_with(".log") != reads)
        return Error{Errc::invalid_argument, "this is not the name of a segment"};
    const std::string path = shard_dir + '/' + request.name;
    std::string answer;
    if (reads) {
        answer.resize(request.file == 0 ? copy_piece_bytes : std::min<std::size_t>(request.file, copy_piece_bytes));
        answer.resize(TRY(TRY(log::open_segment(disk, path))->read_aside(request.offset, answer)));
        return answer;
    }
    const std::vector<log::SegmentName> names = TRY(log::list_segments(disk, path));
    const auto behind =
        std::ranges::upper_bound(names, static_cast<std::int64_t>(request.offset), {}, &log::SegmentName::base_offset);
    if (behind == names.begin()) return make_error(Errc::not_found, path, " has no offset ", request.offset);
    const FoundSegment found{behind[-1],
                             TRY(TRY(log::open_segment(disk, log::segment_path(path, behind[-1])))->size())};
    MessageWriter out(answer);
    found_segment_fields(out, found);
    return answer;
}

}  // namespace weir::shard
