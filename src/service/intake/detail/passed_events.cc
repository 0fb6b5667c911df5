#include "intake/detail/passed_events.h"

#include "base/message.h"
#include "replica/request_wire.h"

#include <algorithm>
#include <cstdint>
#include <utility>
#include <vector>

namespace weir::intake {
namespace {

constexpr std::uint8_t translated_with_owner = 2;

// What comes before the body.
void passed_fields(auto& wire, auto& work, auto& translation, std::uint64_t& lines_bytes, auto& unreadable) {
    wire(work.is_placed, work.plan.stream, work.plan.content_type, work.plan.has_documents, translation, lines_bytes);
    wire.list(unreadable, [&](auto& one) { wire(one.index, one.reason, one.message, one.raw.offset, one.raw.size); });
}

}  // namespace

std::string encode_events(const Work& work) {
    std::string bytes;
    MessageWriter out(bytes);
    const bool has_owner = work.translated && !work.plan.owner.empty();
    const auto translation = static_cast<std::uint8_t>(has_owner ? translated_with_owner : work.translated ? 1 : 0);
    std::uint64_t lines_bytes = work.json().size();
    const std::vector<record::Rejection> none;
    passed_fields(out, work, translation, lines_bytes, work.translated ? work.translated->unreadable : none);
    out.raw(work.body);
    if (has_owner) {
        out.raw(work.plan.owner);
        out.u8(static_cast<std::uint8_t>(work.plan.owner.size()));
    }
    return bytes;
}

Status decode_events(std::string_view bytes, Work& work) {
    MessageReader in(bytes);
    work.plan.may_pass = true;
    work.plan.shape = record::BodyShape::ndjson;
    std::uint8_t translation = 0;
    record::Translated translated;
    passed_fields(in, work, translation, translated.lines_bytes, translated.unreadable);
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
    MessageWriter out(bytes);
    out(receipt.rejected);
    out.raw(replica::encode_outcome(receipt.outcome));
    return bytes;
}

Status decode_receipt(std::string_view bytes, ShardId shard, Work& work) {
    MessageReader in(bytes);
    in(work.rejected);
    work.outcome = TRY(replica::decode_outcome(in.take(in.left()), shard));
    return {};
}

}  // namespace weir::intake
