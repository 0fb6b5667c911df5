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
    wire(report.format, report.format_max, report.holds_format, report.kafka, report.shard, report.sqlite);
}

void archive_fields(auto& wire, auto& archive) {
    wire(archive.phase, archive.uploaded, archive.lag_ms, archive.error);
}

void shortfall_fields(auto& wire, auto& shortfall) {
    wire(shortfall.bytes, shortfall.step_bytes, shortfall.is_low, shortfall.applied);
    wire(shortfall.needed_bytes, shortfall.margin_bytes);
}

}  // namespace

std::string Report::encode() const {
    std::string bytes;
    MessageWriter out(bytes);
    report_fields(out, *this);
    shard::scrub_fields(out, scrub);
    history.encode(out);
    archive_fields(out, archive);
    out(token_secret_print);
    if (!connections) return bytes;
    out(*connections, disk);
    shortfall_fields(out, shortfall);
    out(dropped_at);
    return bytes;
}

Result<Report> Report::decode(std::string_view bytes) {
    MessageReader in(bytes);
    Report report;
    report_fields(in, report);
    // Version 0.9 leaves out the last of these groups if they have their defaults.
    if (in.goes_on()) {
        shard::scrub_fields(in, report.scrub);
        report.history = log::History::decode(in);
        archive_fields(in, report.archive);
    }
    if (in.goes_on()) in(report.token_secret_print);
    if (in.goes_on()) in(report.connections.emplace(), report.disk);
    if (in.goes_on()) {
        shortfall_fields(in, report.shortfall);
        in(report.dropped_at);
    }
    TRY(Status(in.status()));
    if (!in.ok() || report.phase > Phase::serving) return Error{Errc::corrupt, "a node's report cannot be read"};
    return report;
}

}  // namespace weir::cluster
