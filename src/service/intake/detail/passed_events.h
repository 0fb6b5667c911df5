// NDJSON on its way to the intake of another shard, and the receipt on its way back (Plan::may_pass).
//
//   call:    is placed u8 | stream | content type | has documents u8 | is translated u8 | bytes of its lines u64 |
//            count u32, {index u32 | reason u8 | message | offset u32 | size u32} of unreadable records | the body
//            If `is translated` is 2, the owner and its size u8 follow.
//   answer:  count u32, {index u32} of rejected events | the outcome (replica/request_wire.h)
//            Empty: the stream is in another shard.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "intake/detail/decoder.h"

#include <string>
#include <string_view>

namespace weir::intake {

std::string encode_events(const Work& work);
Status decode_events(std::string_view bytes, Work& work);  // errors: corrupt

std::string encode_receipt(const Receipt& receipt);
// Sets Work::outcome and Work::rejected. Errors: corrupt.
Status decode_receipt(std::string_view bytes, ShardId shard, Work& work);

}  // namespace weir::intake
