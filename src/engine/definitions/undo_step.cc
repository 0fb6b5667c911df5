#include "definitions/undo_step.h"

#include "base/limits.h"
#include "base/message.h"
#include "base/number_text.h"
#include "definitions/kinds/kinds.h"

#include <algorithm>
#include <array>
#include <type_traits>
#include <utility>

namespace weir::apply {
namespace {

constexpr std::array<std::string_view, 4> undo_state_names{"filling", "restored", "resent", "appending"};

template <class Wire>
struct UndoFields {
    template <class T>
    using Of = std::conditional_t<std::is_same_v<Wire, MessageReader>, T, const T>;
    Wire& wire;

    void operator()(Of<UndoBegin>& s) { wire(s.former, s.stream, s.columns); }
    void operator()(Of<UndoIds>& s) {
        wire(s.bucket);
        wire.list(s.ids, [&](auto& one) { wire(one.id.hi, one.id.lo, one.place); });
    }
    void operator()(Of<UndoEvents>& s) {
        wire.list(s.entries, [&](auto& entry) {
            auto& record = entry.record;
            wire.list(entry.batches, [&](auto& batch) { wire(batch.partition, batch.bytes); });
            wire(record.index, record.append_time_ms, record.definition_version, record.kind);
            wire.list(record.batches, [&](auto& place) { wire(place.partition, place.count, place.base_offset); });
        });
    }
    void operator()(Of<UndoRows>& s) {
        wire.list(s.rows, [&](auto& row) { wire(row.key, row.values); });
    }
    void operator()(Of<UndoShow>& s) {
        wire(s.type, s.stream, s.statement, s.after, s.kept_before_ms, s.seen, s.filtered, s.unmatched, s.was_replaced,
             s.binding);
        wire.list(s.resent, [&](auto& letter) { wire(letter.first, letter.second); });
        wire.list(s.changes, [&](auto& one) { wire(one.time_ms, one.key, one.object, one.statement); });
        wire.list(s.commits, [&](auto& commit) {
            wire(commit.group);
            log::group_offset_fields(wire, commit.offsets);
        });
    }
    void operator()(Of<UndoResend>& s) {
        wire(s.stream, s.partition, s.batch, s.former.from, s.former.to, s.checked_end, s.id_checked_ends);
    }
    void operator()(Of<UndoCancel>&) {}
    void operator()(Of<UndoSetAside>& s) { wire(s.stream); }
};

template <std::size_t... kinds>
auto blank_undo_bodies(std::index_sequence<kinds...>) {
    return std::array{UndoStep::Body(std::in_place_index<kinds>)...};
}

}  // namespace

CatalogKinds undo_kinds() {
    CatalogKind kind{.name = undo_kind_name,
                     .plural = "undos",
                     .noun = "undo",
                     .nouns = "undos",
                     .members = {},
                     .count_max = 2'000,
                     .bytes_max = 16 * limits::mib};
    for (const char* member : {"state", "moment", "former_id", "id", "run", "steps", "progress", "resent_at"})
        kind.members.push_back({.name = member, .bytes_max = 8 * limits::kib});
    return {kind};
}

std::string UndoStep::encode() const {
    std::string bytes;
    MessageWriter out(bytes);
    out(static_cast<std::uint8_t>(body.index()), name, moment, run, number);
    std::visit(UndoFields<MessageWriter>{out}, body);
    return bytes;
}

Result<UndoStep> UndoStep::decode(std::string_view bytes) {
    MessageReader in(bytes);
    auto bodies = blank_undo_bodies(std::make_index_sequence<std::variant_size_v<Body>>());
    const std::size_t kind = in.u8();
    in.require(kind < bodies.size());
    UndoStep step;
    in(step.name, step.moment, step.run, step.number);
    if (in.ok()) step.body = std::move(bodies.at(kind));
    std::visit(UndoFields<MessageReader>{in}, step.body);
    if (in.is_whole()) return step;
    return Error{Errc::invalid_argument,
                 "this is not a step of an undo: run `weir archive undo` of the server's version"};
}

UndoRecord UndoRecord::of(const ObjectBody& body) {
    const auto number = [&body](std::size_t member) { return leading_number<std::uint64_t>(body.at(member)); };
    UndoRecord record{static_cast<State>(std::ranges::find(undo_state_names, body.at(0)) - undo_state_names.begin()),
                      LogIndex(number(1)),
                      ObjectId::from_packed(number(2)),
                      ObjectId::from_packed(number(3)),
                      number(4),
                      number(5),
                      {},
                      LogIndex(number(7))};
    for (std::string_view rest = body.at(6); !rest.empty();) {
        record.progress.push_back(leading_number<std::int64_t>(rest));
        rest.remove_prefix(std::min(rest.find(' '), rest.size() - 1) + 1);
    }
    return record;
}

ObjectBody UndoRecord::body() const {
    std::string numbers;
    for (const std::int64_t one : progress)
        append_all(numbers, numbers.empty() ? "" : " ", one);
    return {std::string(undo_state_names.at(static_cast<std::size_t>(state))),
            std::to_string(moment.value),
            std::to_string(former.packed()),
            std::to_string(id.packed()),
            std::to_string(run),
            std::to_string(steps),
            numbers,
            std::to_string(resent_at.value)};
}

Status check_resend(const UndoRecord& earlier, std::string_view name, LogIndex moment, ShardId shard) {
    if (moment >= earlier.resent_at || (earlier.state == UndoRecord::State::resent && earlier.moment == moment))
        return {};
    return make_error(Errc::conflict, "another undo has brought back events of ", name, " at index ", shard.value, ':',
                      earlier.resent_at.value,
                      ", and this one could store them twice: use --as to restore that moment beside the stream");
}

}  // namespace weir::apply
