#include "intake/detail/passed_events.h"

#include "base/wire.h"
#include "replica/request_wire.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

namespace weir::intake {

constexpr std::uint8_t translated_with_owner = 2;

std::string encode_events(const Work& work) {
    std::string bytes;
    WireWriter out(bytes);
    out.u8(work.is_placed ? 1 : 0);
    out.bytes(work.plan.stream);
    out.bytes(work.plan.content_type);
    out.u8(work.plan.has_documents ? 1 : 0);
    const bool has_owner = work.translated && !work.plan.owner.empty();
    out.u8(has_owner ? translated_with_owner : work.translated ? 1 : 0);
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
    if (has_owner) {
        out.raw(work.plan.owner);
        out.u8(static_cast<std::uint8_t>(work.plan.owner.size()));
    }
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
    const std::uint8_t translation = in.u8();
    record::Translated translated;
    translated.lines_bytes = in.u64();
    for (std::uint32_t left = in.u32(); left > 0 && in.ok(); --left)
        translated.unreadable.push_back(
            {in.u32(), static_cast<record::Reject>(in.u8()), -1, std::string(in.bytes()), {in.u32(), in.u32()}});
    std::string_view body = in.take(in.left());
    if (translation == translated_with_owner && !body.empty()) {
        const std::size_t size = std::min<std::size_t>(static_cast<unsigned char>(body.back()), body.size() - 1);
        work.plan.owner = body.substr(body.size() - 1 - size, size);
        body.remove_suffix(size + 1);
    }
    bool fits = in.ok() && translated.lines_bytes <= body.size();
    for (const record::Rejection& one : translated.unreadable)
        fits = fits && std::size_t{one.raw.offset} + one.raw.size <= body.size();
    if (!fits) return Error{Errc::corrupt, "the events that another node passed on are malformed"};
    if (translation != 0) work.translated = std::move(translated);
    work.body.reserve(body.size() + record::JsonDecoder::padding_bytes);
    work.body.append(body);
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
