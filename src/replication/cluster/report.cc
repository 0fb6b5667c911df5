#include "cluster/report.h"

#include "base/message.h"

namespace weir::cluster {
namespace {

void report_fields(auto& wire, auto& report) {
    using consensus::Membership;
    wire(report.phase, report.trouble, report.is_disk_full, report.leads, report.http, report.version);
    wire(report.started_at_ms, report.log_end, report.committed, report.applied, report.wal_keep, report.keep_from);
    wire(report.built_views);
    wire.coded(
        report.members,
        [](const Membership& members) { return members.voters.empty() ? std::string() : members.encode(); },
        [](std::string_view bytes) { return bytes.empty() ? Membership() : Membership::decode(bytes); });
    wire(report.handed_over, report.hand_over_reason, report.reaches);
    if (wire.goes_on()) wire(report.format, report.format_max, report.holds_format, report.kafka, report.shard);
    if (wire.goes_on()) wire(report.sqlite);
}

void archive_fields(auto& wire, auto& archive) {
    wire(archive.phase, archive.uploaded, archive.lag_ms, archive.error);
}

void shortfall_fields(auto& wire, auto& shortfall) {
    wire(shortfall.bytes, shortfall.step_bytes, shortfall.is_low, shortfall.applied);
    if (wire.goes_on()) wire(shortfall.needed_bytes, shortfall.margin_bytes);
}

}  // namespace

std::string Report::encode() const {
    std::string bytes;
    MessageWriter out(bytes);
    report_fields(out, *this);
    if (scrub == shard::ScrubState() && history == log::History() && archive == shard::ArchiveState() &&
        token_secret_print == 0 && !connections)
        return bytes;
    shard::scrub_fields(out, scrub);
    history.encode(out);
    archive_fields(out, archive);
    if (token_secret_print != 0 || connections) out(token_secret_print);
    if (connections) out(*connections, disk);
    if (!connections || (shortfall == apply::DiskShortfall() && dropped_at.value == 0)) return bytes;
    shortfall_fields(out, shortfall);
    out(dropped_at);
    return bytes;
}

Result<Report> Report::decode(std::string_view bytes) {
    MessageReader in(bytes);
    Report report;
    report_fields(in, report);
    if (in.goes_on()) shard::scrub_fields(in, report.scrub);
    report.history = log::History::decode(in);
    if (in.goes_on()) archive_fields(in, report.archive);
    if (in.goes_on()) in(report.token_secret_print);
    if (in.goes_on()) in(report.connections.emplace(), report.disk);
    if (in.goes_on()) shortfall_fields(in, report.shortfall);
    if (in.goes_on()) in(report.dropped_at);
    TRY(Status(in.status()));
    if (!in.ok() || report.phase > Phase::serving) return Error{Errc::corrupt, "a node's report cannot be read"};
    return report;
}

}  // namespace weir::cluster
