// `weir produce --follow`: sends the lines that are appended to files, each once, until it is stopped.
//
// One request is under way at a time. Before it is sent, its body and a new Idempotency-Key are synced to the state
// file, together with the position behind it. After a crash or a lost response the same request is sent again, and the
// server answers a repeated one from its memory.
#pragma once

#include "cli/client/client.h"
#include "cli/console.h"
#include "cli/produce/event_format.h"

#include <cstdint>
#include <string>
#include <vector>

namespace weir::cli {

struct FollowOptions {
    std::string stream;
    std::vector<std::string> patterns;  // paths, which may have wildcards
    std::string state_dir;              // "": a folder in `state_home` that is named after the two above
    std::string state_home;
    InputOptions input;
    std::int64_t batch_lines = 1000;
    int stop_fd = -1;  // readable when the user wants to stop
};

// ok: it was stopped. Anything else has been told, and waiting would not have helped.
// Errors: invalid_argument (the options).
Result<Exit> run_follow(const Console& console, const ServerChoice& server, FollowOptions options);

}  // namespace weir::cli
