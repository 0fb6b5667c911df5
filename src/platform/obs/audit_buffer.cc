#include "obs/audit_buffer.h"

#include "base/utf8.h"

#include <algorithm>
#include <iterator>
#include <utility>

namespace weir::obs {
namespace {

bool is_summed(AuditKind kind) {
    return kind == AuditKind::refusal || kind == AuditKind::read;
}

std::string identity_of(const AuditRow& row) {
    return row.action + '\0' + row.key + '\0' + row.address + '\0' + row.object + '\0' + row.detail;
}

}  // namespace

void AuditBuffer::add(AuditRow row) {
    row.object = std::string(cut_utf8(row.object, object_bytes_max));
    row.detail = std::string(cut_utf8(row.detail, detail_bytes_max));
    const auto kind = static_cast<std::size_t>(row.kind);
    const std::lock_guard lock(mutex_);
    Rows& rows = kinds_.at(kind);
    const bool overflows = rows.all.size() >= rows_max.at(kind) && !rows.sums.contains(identity_of(row));
    if (overflows) {
        row.address.clear();
        row.object.clear();
        row.detail = overflow_detail;
    }
    if (overflows || is_summed(row.kind)) {
        const auto [sum, is_new] = rows.sums.try_emplace(identity_of(row), rows.all.size());
        if (!is_new) {
            rows.all[sum->second].count += row.count;
            return;
        }
    }
    rows.all.push_back(std::move(row));
}

std::vector<AuditRow> AuditBuffer::take(bool with_sums) {
    std::vector<AuditRow> taken;
    const std::lock_guard lock(mutex_);
    for (std::size_t kind = 0; kind < audit_kinds; ++kind) {
        if (!with_sums && is_summed(static_cast<AuditKind>(kind))) continue;
        std::ranges::move(kinds_[kind].all, std::back_inserter(taken));
        kinds_[kind] = {};
    }
    return taken;
}

}  // namespace weir::obs
