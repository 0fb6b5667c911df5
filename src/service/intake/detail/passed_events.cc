#include "intake/detail/passed_events.h"

#include "base/wire.h"
#include "replica/request_wire.h"

#include <cstdint>
#include <utility>
#include <vector>

namespace weir::intake {

std::string encode_events(const Work& work) {
    std::string bytes;
    WireWriter out(bytes);
    out.u8(work.is_placed ? 1 : 0);
    out.bytes(work.plan.stream);
    out.bytes(work.plan.content_type);
    out.u8(work.plan.has_documents ? 1 : 0);
    out.u8(work.translated ? 1 : 0);
    out.u64(work.json().size());
    const std::vector<record::Rejection> none;
    const std::vector<record::Rejection>& unreadable = work.translated ? work.translated->unreadable : none;
    out.u32(static_cast<std::uint32_t>(unreadable.size()));
    for (const record::Rejection& one : unreadable) {
        out.u32(one.index);
        out.u8(static_cast<std::uint8_t>(one.reason));
        out.bytes(one.message);
        out.u32(one.raw.offset);
        out.u32(one.raw.size);
    }
    out.raw(work.body);
    return bytes;
}

Status decode_events(std::string_view bytes, Work& work) {
    WireReader in(bytes);
    work.is_placed = in.u8() != 0;
    work.plan.may_pass = true;
    work.plan.shape = record::BodyShape::ndjson;
    work.plan.stream = in.bytes();
    work.plan.content_type = in.bytes();
    work.plan.has_documents = in.u8() != 0;
    const bool is_translated = in.u8() != 0;
    record::Translated translated;
    translated.lines_bytes = in.u64();
    for (std::uint32_t left = in.u32(); left > 0 && in.ok(); --left)
        translated.unreadable.push_back(
            {in.u32(), static_cast<record::Reject>(in.u8()), -1, std::string(in.bytes()), {in.u32(), in.u32()}});
    bool fits = in.ok() && translated.lines_bytes <= in.left();
    for (const record::Rejection& one : translated.unreadable)
        fits = fits && std::size_t{one.raw.offset} + one.raw.size <= in.left();
    if (!fits) return Error{Errc::corrupt, "the events that another node passed on are malformed"};
    if (is_translated) work.translated = std::move(translated);
    work.body.reserve(in.left() + record::JsonDecoder::padding_bytes);
    work.body.append(in.take(in.left()));
    return {};
}

std::string encode_receipt(const Receipt& receipt) {
    std::string bytes;
    WireWriter out(bytes);
    out.u32(static_cast<std::uint32_t>(receipt.rejected.size()));
    for (const std::uint32_t index : receipt.rejected)
        out.u32(index);
    out.raw(replica::encode_outcome(receipt.outcome));
    return bytes;
}

Status decode_receipt(std::string_view bytes, ShardId shard, Work& work) {
    WireReader in(bytes);
    for (std::uint32_t left = in.u32(); left > 0 && in.ok(); --left)
        work.rejected.push_back(in.u32());
    work.outcome = TRY(replica::decode_outcome(in.take(in.left()), shard));
    return {};
}

}  // namespace weir::intake
