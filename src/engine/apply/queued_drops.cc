#include "apply/queued_drops.h"

#include "apply/detail/state.h"
#include "log/wal.h"

#include <algorithm>
#include <variant>

namespace weir::apply {
namespace {

bool is_drop_section(const log::Section& section) {
    return std::holds_alternative<log::DropView>(section) || std::holds_alternative<log::DropStream>(section);
}

bool may_protect(const log::Section& section) {
    const auto says_so = [](const auto& create) { return create && create.value().is_protected; };
    if (const auto* stream = std::get_if<log::DefineStream>(&section))
        return says_so(stored_stream(stream->name, stream->statement));
    if (const auto* view = std::get_if<log::DefineView>(&section)) return says_so(sql::stored_view(view->statement));
    if (const auto* view = std::get_if<log::RenameView>(&section)) return says_so(sql::stored_view(view->statement));
    return std::holds_alternative<log::Undo>(section);
}

}  // namespace

Result<bool> may_drop_early(os::Disk& disk, const std::string& wal_dir, const std::deque<log::Committed>& queue) {
    const auto has = [&](const log::Committed& entry, bool (*is_wanted)(const log::Section&)) -> Result<bool> {
        std::string bytes;
        if (!entry.buffer) bytes = TRY(log::read_entry(disk, wal_dir, entry.place));
        const auto decoded = TRY(entry.buffer ? log::decode_entry(*entry.buffer) : log::decode_entry(bytes));
        return std::ranges::any_of(decoded.sections, is_wanted);
    };
    if (queue.back().done.empty() || !TRY(has(queue.back(), is_drop_section))) return false;
    for (const log::Committed& entry : queue)
        if (entry.is_command && TRY(has(entry, may_protect))) return false;
    return true;
}

Status QueuedEnds::read(os::Disk& disk, const std::string& wal_dir, const std::deque<log::Committed>& queue) {
    using Kind = QueuedEnd::Kind;
    for (const log::Committed& entry : queue) {
        if (entry.index <= read_through) continue;
        read_through = entry.index;
        if (!entry.is_command) continue;
        std::string bytes;
        if (!entry.buffer) bytes = TRY(log::read_entry(disk, wal_dir, entry.place));
        const auto decoded = TRY(entry.buffer ? log::decode_entry(*entry.buffer) : log::decode_entry(bytes));
        last_append_ms = std::max(last_append_ms, decoded.append_time_ms);
        for (const log::Section& section : decoded.sections) {
            if (const auto* stop = std::get_if<log::StopFlow>(&section))
                all.push_back({Kind::stop, stop->flow, entry.index, stop->from});
            may_be_protected = may_be_protected || may_protect(section);
            if (may_be_protected) continue;
            if (const auto* drop = std::get_if<log::DropView>(&section))
                all.push_back({Kind::drop, drop->id, entry.index});
            if (const auto* drop = std::get_if<log::DropStream>(&section))
                all.push_back({drop->with_views ? Kind::drop_with_readers : Kind::drop, drop->id, entry.index});
        }
    }
    return {};
}

}  // namespace weir::apply
