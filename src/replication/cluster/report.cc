#include "cluster/report.h"

#include "base/wire.h"

namespace weir::cluster {

std::string Report::encode() const {
    std::string bytes;
    WireWriter out(bytes);
    out.u8(static_cast<std::uint8_t>(phase));
    out.bytes(trouble);
    out.u8(is_disk_full ? 1 : 0);
    out.u8(leads ? 1 : 0);
    out.bytes(http);
    out.bytes(version);
    out.i64(started_at_ms);
    for (const std::uint64_t number : {log_end.value, committed.value, applied.value, wal_keep, keep_from.value})
        out.u64(number);
    out.u32(static_cast<std::uint32_t>(built_views.size()));
    for (const ObjectId view : built_views)
        out.u64(view.packed());
    out.bytes(members.voters.empty() ? std::string() : members.encode());
    out.u64(handed_over.value);
    out.bytes(hand_over_reason);
    out.u32(static_cast<std::uint32_t>(reaches.size()));
    for (const std::string& name : reaches)
        out.bytes(name);
    out.u32(static_cast<std::uint32_t>(format));
    out.u32(static_cast<std::uint32_t>(format_max));
    out.u8(holds_format ? 1 : 0);
    out.bytes(kafka);
    out.u16(shard.value);
    out.bytes(sqlite);
    return bytes;
}

Result<Report> Report::decode(std::string_view bytes) {
    WireReader in(bytes);
    Report report;
    report.phase = static_cast<Phase>(in.u8());
    report.trouble = in.bytes();
    report.is_disk_full = in.u8() != 0;
    report.leads = in.u8() != 0;
    report.http = in.bytes();
    report.version = in.bytes();
    report.started_at_ms = in.i64();
    report.log_end = LogIndex(in.u64());
    report.committed = LogIndex(in.u64());
    report.applied = LogIndex(in.u64());
    report.wal_keep = in.u64();
    report.keep_from = LogIndex(in.u64());
    for (std::uint32_t left = in.u32(); left > 0 && in.ok(); left--)
        report.built_views.push_back(ObjectId::from_packed(in.u64()));
    if (const std::string_view encoded = in.bytes(); !encoded.empty())
        report.members = TRY(consensus::Membership::decode(encoded));
    report.handed_over = Term(in.u64());
    report.hand_over_reason = in.bytes();
    for (std::uint32_t left = in.u32(); left > 0 && in.ok(); left--)
        report.reaches.emplace_back(in.bytes());
    if (in.ok() && !in.at_end()) {
        report.format = static_cast<Format>(in.u32());
        report.format_max = static_cast<Format>(in.u32());
        report.holds_format = in.u8() != 0;
        report.kafka = in.bytes();
        report.shard = ShardId(in.u16());
    }
    if (in.ok() && !in.at_end()) report.sqlite = in.bytes();
    if (!in.ok() || report.phase > Phase::serving) return Error{Errc::corrupt, "a node's report cannot be read"};
    return report;
}

}  // namespace weir::cluster
