// What statements do for an MQTT source. Its messages wait at the broker, in a session named by the definition's
// `client_id`. Any client that logs in with that id takes the messages, so a restored copy must not log in by itself.
#pragma once

#include "connect/detail/model.h"
#include "connect/detail/statements.h"

#include <string>
#include <vector>

namespace weir::connect {

Status check_mqtt_clauses(const sql::ChangeConnector& said);  // errors: invalid_argument
std::string new_mqtt_client_id();

// The next five functions return warnings.
// Names the session, and creates the stream if it is missing.
Result<std::vector<std::string>> prepare_mqtt_source(const Parts& parts, Definition& source);
// Waits briefly, so that the source gets all messages that are published after CREATE SOURCE has returned.
std::vector<std::string> await_subscription(const Parts& parts, const Definition& source);
std::vector<std::string> warnings_of_mqtt_pause(const Definition& source);
// Resumes a source after a restore, or after its stream was dropped and created again under the same name.
Result<std::vector<std::string>> resume_mqtt_source(const Parts& parts, const sql::ChangeConnector& resume,
                                                    Definition& source);
// Ends the broker's session of a dropped source. `before` is the catalog from before the DROP.
std::vector<std::string> release_mqtt_session(const Parts& parts, const AskWorker& ask, const apply::ObjectMap& before,
                                              const Definition& source);

// Both errors stop the source.
Error mqtt_source_is_restored(const Definition& source);
Error mqtt_stream_is_dropped(const Definition& source);

}  // namespace weir::connect
