// What the head of a request with events says about its body, before the body is there. Pure functions; any thread.
#pragma once

#include "http/detail/media_type.h"
#include "http/detail/parser.h"
#include "http/detail/problem.h"
#include "intake/plan.h"

#include <optional>
#include <string>
#include <string_view>

namespace weir::http {

// `head.target`'s query may say dry_run=true and each=PATH. Errors (415, 400) that the head alone shows; nullopt: the
// plan is good. Aliases of NDJSON and what counts as "no type": see the table in ingest_plan.cc.
std::optional<Problem> plan_ingest(const RequestHead& head, std::string stream, intake::Plan& plan);

// The answer to a sender that asks, before it sends, whether it may (HTTP 1.1 Web Hooks for Event Delivery, 4): any
// may, at any rate. `allow`: the methods of the address.
Answer webhook_consent(std::string_view allow);

Problem unsupported_media(std::string detail, std::string headers = {});  // 415
// The refusal of a Content-Type, with the list of what is taken. `type` empty: there is none.
Problem unsupported_type(std::string_view type);
Problem unsupported_coding(std::string_view coding);  // likewise, of a Content-Encoding

}  // namespace weir::http
