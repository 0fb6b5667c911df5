// Sends dead letters to their stream again, each at most once (definitions/resent.h). Thread-safe; blocks.
#pragma once

#include "base/ids.h"
#include "base/result.h"
#include "intake/intake.h"
#include "record/json.h"
#include "record/stream.h"

#include <cstdint>
#include <optional>
#include <string>
#include <vector>

namespace weir::intake {

struct Letter {
    enum class Outcome : std::uint8_t { stored, duplicate, invalid, already_resent };
    struct Place {
        PartitionNo partition = 0;
        std::int64_t offset = 0;
    };
    std::int64_t id = 0;
    std::string event;  // as corrected
    bool is_cloud_event = false;
    std::optional<std::string> key;  // of a record of Kafka or MQTT
    std::string headers;             // of such a record, as record::headers_json() writes them
    // Set by resend():
    Outcome outcome = Outcome::invalid;
    record::Reject reason = record::Reject::none;
    std::string message;
    std::optional<Place> place;  // of the stored event, or of the one that it duplicates
};

// A letter that is still invalid is not sent, so it makes no second dead letter. Returns the index that shows the
// result. Errors: those of a Receipt; not_leader, because only the leader takes a letter with a key or headers. Some
// letters may be stored then, and it is safe to call again.
Result<LogIndex> resend(const Parts& parts, const record::StreamPtr& stream, std::vector<Letter>& letters,
                        bool is_dry_run);

}  // namespace weir::intake
