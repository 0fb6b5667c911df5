#include "archive/objects.h"

#include "base/crc32c.h"
#include "base/message.h"
#include "record/time.h"
#include "record/zstd_frame.h"

#include <algorithm>
#include <array>
#include <utility>
#include <variant>

namespace weir::archive {
namespace {

constexpr std::string_view object_magic = "weirarch";
constexpr std::uint8_t object_version = 1;
constexpr std::size_t content_bytes_max = limits::entry_bytes_max + limits::mib;
constexpr std::size_t index_digits = 20;  // so that names sort as indexes do

Error unreadable_fields() {
    return {Errc::corrupt, "its fields cannot be read"};
}

std::string padded(LogIndex index) {
    const std::string digits = std::to_string(index.value);
    return std::string(index_digits - digits.size(), '0') + digits;
}

void history_field(MessageWriter& out, const log::History& history) {
    history.encode(out);
}

void history_field(MessageReader& in, log::History& history) {
    in.require(in.goes_on());
    history = log::History::decode(in);
}

void log_head_fields(auto& wire, auto& head) {
    wire(head.shard, head.first, head.last, head.gap_after, head.gap_before, head.base, head.bytes, head.time_ms);
    history_field(wire, head.history);
}

void base_head_fields(auto& wire, auto& head) {
    wire(head.index, head.time_ms, head.bytes, head.log_bytes, head.made_by);
    history_field(wire, head.history);
}

void base_fields(auto& wire, auto& base) {
    base_head_fields(wire, base.head);
    wire.coded(base.manifest, &shard::CopyManifest::encode, shard::CopyManifest::decode);
    wire.list(base.pieces, [&](auto& file) { wire.list(file, [&](auto& piece) { wire(piece.base, piece.sha256); }); });
}

void marks_fields(auto& wire, auto& marks) {
    wire.list(marks, [&](auto& mark) { wire(mark.kind, mark.index, mark.time_ms, mark.what); });
}

void marked_objects_fields(auto& wire, auto& marks) {
    for (auto& mark : marks)
        wire(mark.object, mark.changes_from, mark.changes_to);
}

void end_fields(auto& wire, auto& end) {
    log_head_fields(wire, end.log);
    base_head_fields(wire, end.base);
    wire(end.second_base_ms);
}

}  // namespace

std::string seal(std::string_view path, std::string_view content) {
    std::string object(object_magic);
    MessageWriter out(object);
    out(object_version, static_cast<std::uint32_t>(content.size()));
    record::append_zstd_frame(content, object, false);
    out.u32(crc32c(crc32c(0, path), object));
    return object;
}

Result<std::string> unseal(std::string_view path, std::string_view object) {
    if (!object.starts_with(object_magic)) return damaged(path);
    const std::string_view covered = object.substr(0, object.size() - sizeof(le32));
    if (WireReader(object.substr(covered.size())).u32() != crc32c(crc32c(0, path), covered)) return damaged(path);
    WireReader in(covered);
    (void)in.take(object_magic.size());
    if (in.u8() > object_version)
        return make_error(Errc::unsupported, path, " was written by a later version of Weirhouse: use that one");
    const std::size_t size = in.u32();
    if (!in.ok() || size > content_bytes_max) return damaged(path);
    std::string content(size, '\0');
    if (!record::read_zstd_frame(in.take(in.left()), content)) return damaged(path);
    return content;
}

Error damaged(std::string_view path) {
    return make_error(Errc::corrupt, path, " is damaged");
}

std::string LogHead::encode() const {
    std::string encoded;
    MessageWriter out(encoded);
    log_head_fields(out, *this);
    return encoded;
}

Result<LogHead> LogHead::decode(std::string_view encoded) {
    MessageReader in(encoded);
    LogHead head;
    log_head_fields(in, head);
    if (!in.is_whole()) return unreadable_fields();
    return head;
}

std::string LogObject::encode() const {
    return head.encode() + entries;
}

Result<LogObject> LogObject::decode(std::string bytes) {
    MessageReader in(bytes);
    LogObject object;
    log_head_fields(in, object.head);
    if (!in.ok()) return unreadable_fields();
    bytes.erase(0, bytes.size() - in.left());
    object.entries = std::move(bytes);
    return object;
}

Status LogObject::for_each(const std::function<Status(const LogEntry&)>& take) const {
    WireReader in(entries);
    for (LogIndex index = head.first; index <= head.last; index.value++) {
        const std::size_t at = entries.size() - in.left();
        LogEntry entry{index,
                       Term(in.u64()),
                       static_cast<consensus::EntryType>(in.u8()) == consensus::EntryType::command,
                       in.bytes(),
                       {}};
        if (!in.ok()) return unreadable_fields();
        entry.stored = std::string_view(entries).substr(at, entries.size() - in.left() - at);
        TRY(take(entry));
    }
    return in.at_end() ? Status() : unreadable_fields();
}

std::string Base::encode() const {
    std::string bytes;
    MessageWriter out(bytes);
    base_fields(out, *this);
    return bytes;
}

Result<Base> Base::decode(std::string_view bytes) {
    MessageReader in(bytes);
    Base base;
    base_fields(in, base);
    TRY(Status(in.status()));
    if (!in.is_whole()) return unreadable_fields();
    return base;
}

bool Base::lists_all_pieces() const {
    return std::ranges::equal(manifest.files, pieces, [](const auto& file, const auto& own) {
        return own.size() == (file.bytes + shard::copy_piece_bytes - 1) / shard::copy_piece_bytes;
    });
}

const char* Mark::kind_name() const {
    constexpr std::array names{"drop", "delete", "key", "retain", "column", "trim", "delete", "update", "disk"};
    return names[static_cast<std::size_t>(kind)];
}

std::vector<Mark> marks_in(const log::Entry& entry, LogIndex index, std::vector<Mark>* of_rows) {
    using Kind = Mark::Kind;
    constexpr std::array kinds{Kind::drop, Kind::deletion, Kind::retention, Kind::column,
                               Kind::trim, Kind::rows,     Kind::disk};
    const LogIndex before(index.value - 1);
    std::vector<Mark> marks;
    for (const log::Section& section : entry.sections) {
        if (const auto* mark = std::get_if<log::Mark>(&section)) {
            const Kind kind = kinds.at(static_cast<std::size_t>(mark->kind));
            const bool is_update = kind == Kind::rows && mark->statement.starts_with("UPDATE ");
            if (std::vector<Mark>* const list = kind == Kind::rows ? of_rows : &marks)
                list->push_back({is_update ? Kind::update : kind, before, entry.append_time_ms, mark->statement,
                                 mark->object, mark->changes.from, mark->changes.to});
        }
        if (const auto* drop = std::get_if<log::ObjectDrop>(&section); drop != nullptr && drop->kind == "key")
            marks.push_back({Kind::key, before, entry.append_time_ms, drop->name});
    }
    return marks;
}

std::string encode_marks(const std::vector<Mark>& marks) {
    std::string bytes;
    MessageWriter out(bytes);
    marks_fields(out, marks);
    const auto names_object = [](const Mark& mark) {
        return mark.object != ObjectId() || mark.changes_from != 0 || mark.changes_to != 0;
    };
    if (std::ranges::any_of(marks, names_object)) marked_objects_fields(out, marks);
    return bytes;
}

Result<std::vector<Mark>> decode_marks(std::string_view bytes) {
    MessageReader in(bytes);
    std::vector<Mark> marks;
    marks_fields(in, marks);
    if (in.goes_on()) marked_objects_fields(in, marks);
    if (!in.is_whole() || std::ranges::any_of(marks, [](const Mark& mark) { return mark.kind > Mark::Kind::disk; }))
        return unreadable_fields();
    return marks;
}

bool End::belongs_to(const log::History& history, LogIndex committed) const {
    return std::max(log.last, base.index) <= committed && !history.differs_from(log.history) &&
           !history.differs_from(base.history);
}

std::string End::encode() const {
    std::string bytes;
    MessageWriter out(bytes);
    end_fields(out, *this);
    return bytes;
}

Result<End> End::decode(std::string_view bytes) {
    MessageReader in(bytes);
    End end;
    end_fields(in, end);
    if (!in.is_whole()) return unreadable_fields();
    return end;
}

std::string hour_of(std::int64_t time_ms) {
    const std::string text = record::format_rfc3339(time_ms);
    return text.substr(0, text.find(':'));
}

std::string log_path(const std::string& history, const LogHead& head) {
    return concat(history, "/log/", hour_of(head.time_ms), '/', padded(head.first), '-', padded(head.last));
}

std::string row_marks_path(const std::string& history, const LogHead& head) {
    return concat(history, "/rows/", padded(head.first), '-', padded(head.last));
}

std::string base_path(const std::string& history, LogIndex index) {
    return concat(history, "/bases/", padded(index));
}

std::string piece_path(const std::string& history, const Piece& piece) {
    return concat(history, "/pieces/", padded(piece.base), '/', piece.sha256);
}

std::string marks_path(const std::string& history, LogIndex index) {
    return concat(history, "/marks/", padded(index));
}

}  // namespace weir::archive
