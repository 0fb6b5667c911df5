// `weir produce`: events from files or stdin into a stream, in order, over one pipelined connection.
//
// Several requests are on their way at once, and their answers come in the same order. Each has an Idempotency-Key,
// which no other run uses, so one that is sent again is stored once:
//
//   503, 429          nothing of that request was stored: nothing new is sent until everything on its way is
//                     answered; then, after Retry-After, it and all that was refused behind it go again, in order
//   504, cut line     the fate of what was on its way is unknown: it is sent again, unless the server may have
//                     forgotten its key
//   409               the first attempt is still running: it is sent again after Retry-After
//   502               likewise, once there was a good answer: a proxy says that the node behind it is away
//   Connection: close what was behind that answer was not looked at: it is sent again
#pragma once

#include "cli/client/client.h"
#include "cli/client/rows.h"
#include "cli/console.h"
#include "cli/produce/event_input.h"

#include <cstdint>
#include <string>
#include <vector>

namespace weir::cli {

struct ProduceOptions {
    std::string stream{};
    std::int64_t batch_lines = 1000;
    std::size_t batch_bytes = 1 << 20;
    std::size_t in_flight = 8;                  // requests on their way
    std::int64_t retry_for_ms = 30'000;         // without any progress, after the first connection; then it gives up
    double events_per_s = 0;                    // 0: as fast as it goes
    bool dry_run = false;                       // nothing is stored: what would become of the events?
    OutputFormat format = OutputFormat::table;  // of the counts on stdout at the end; table: none
    int stop_fd = -1;                           // readable when the user wants to stop; -1 none
};

// Sends everything of `input`. 0 nothing was rejected; 1 everything was, or the input broke; 7 everything was sent, and
// some of it rejected. Who gives up before the end returns why, whatever was stored until then.
Exit run_produce(const Console& console, const ServerChoice& server, EventInput input, const ProduceOptions& options);

struct FollowOptions {
    std::string stream;
    std::vector<std::string> patterns;  // paths, which may have wildcards
    std::string state_dir;              // "": a folder in `state_home` that is named after the two above
    std::string state_home;
    InputOptions input;
    std::int64_t batch_lines = 1000;
    int stop_fd = -1;  // readable when the user wants to stop
};

// Returns a file that one of the patterns names and that is not empty, or "".
std::string first_file_of(const std::vector<std::string>& patterns);

// `weir produce --follow`. ok: it was stopped. Anything else has been told, and waiting would not have helped.
// Errors: invalid_argument (the options).
Result<Exit> run_follow(const Console& console, const ServerChoice& server, FollowOptions options);

}  // namespace weir::cli
