#include "intake/lines.h"

#include "intake/detail/decoder.h"

#include <utility>

namespace weir::intake {
namespace {

Result<std::optional<replica::IngestRequest>> decode_here(const Parts& parts, const record::StreamPtr& stream,
                                                          Work& work, std::string body) {
    work.plan.stream = stream->name;
    work.body = std::move(body);
    work.body.reserve(work.body.size() + record::JsonDecoder::padding_bytes);
    Decoder(Options{}, parts, SIZE_MAX).with_stream(work, stream);
    TRY(work.outcome.status);
    return std::move(work.request);
}

}  // namespace

Result<std::optional<replica::IngestRequest>> decode_lines(const Parts& parts, const record::StreamPtr& stream,
                                                           std::string lines) {
    Work work;
    work.plan.content_type = "application/x-ndjson";
    work.shape = record::BodyShape::ndjson;
    return decode_here(parts, stream, work, std::move(lines));
}

Result<std::optional<replica::IngestRequest>> decode_copied_batch(const Parts& parts, const record::StreamPtr& stream,
                                                                  std::int32_t partition, std::string batch) {
    Work work;
    work.plan.partition = partition;
    work.is_copied = true;
    return decode_here(parts, stream, work, std::move(batch));
}

}  // namespace weir::intake
