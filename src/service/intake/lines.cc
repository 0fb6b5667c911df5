#include "intake/lines.h"

#include "intake/detail/decoder.h"

#include <utility>

namespace weir::intake {

Result<std::optional<replica::IngestRequest>> decode_lines(const Parts& parts, const record::StreamPtr& stream,
                                                           std::string lines) {
    Work work;
    work.plan.stream = stream->name;
    work.plan.content_type = "application/x-ndjson";
    work.shape = record::BodyShape::ndjson;
    work.body = std::move(lines);
    work.body.reserve(work.body.size() + record::JsonDecoder::padding_bytes);
    Decoder(Options{}, parts, SIZE_MAX).with_stream(work, stream);
    TRY(work.outcome.status);
    return std::move(work.request);
}

}  // namespace weir::intake
