// The server's part of a source that mirrors a Kafka cluster: its statements, and the streams of its topics.
// worker/topics/topic_mirror.h describes its runs. Calls block.
#pragma once

#include "connect/detail/model.h"
#include "connect/detail/statements.h"

#include <string>
#include <vector>

namespace weir::connect {

// In a pattern, * stands for any characters.
bool matches_topic(const std::vector<std::string>& patterns, const std::string& topic);
// A pattern that begins with * leaves out the topics that begin with _, because Kafka and its tools own those.
bool wants_topic(const sql::ChangeConnector& source, const std::string& topic);

// For CREATE: checks the clauses, and returns what the source cannot take over. Errors: invalid_argument, conflict.
Result<std::vector<std::string>> prepare_topic_mirror(const Parts& parts, const AskWorker& ask, Definition& source);
// Waits for a while until the first run has created the streams. Returns warnings.
std::vector<std::string> await_topics(const Parts& parts, const Definition& source);
// ADD and DROP of TOPIC and EXCEPT. Errors: invalid_argument, not_found.
Status alter_topic_lists(sql::ChangeConnector& source, const sql::ChangeConnector& alter);
// Errors: invalid_argument, conflict.
Result<catalog::Changed> promote_topics(const Parts& parts, const Definition& source,
                                        const std::vector<std::string>& patterns, bool accepts_loss);
std::string warning_of_gone_groups(const std::string& topic, const std::vector<std::string>& groups);
// These name the groups that have moved, and will repeat records.
std::string warning_of_group(const MovingGroup& group);
std::vector<std::string> warnings_of_groups(const apply::ObjectMap& objects, const Definition& source);
// Warns of topics and groups that have not finished moving. Call it for DROP SOURCE, or for ALTER SOURCE with the
// source's new lists of topics in `altered`.
std::vector<std::string> warnings_of_unfinished_move(const apply::ObjectMap& objects, const Definition& source,
                                                     const sql::ChangeConnector& altered = {});
// Logs a topic's TopicCopyEnd. Call it before the topic is opened for writes. Errors: the catalog's transient ones.
Status note_copy_end(const Parts& parts, const Definition& source, const std::string& topic);

// Whether a new source would create another stream for the topic.
bool is_altered_topic(const record::Stream& stream, const MirroredTopic& topic, Format format);
// Returns the ALTER that sets again those of Kafka's configs that were changed here, or "" if there are none.
std::string own_configs_statement(const record::Stream& stream, const MirroredTopic& topic);

// Gives the topic its stream, with its partitions, its configs and its mark. A lasting obstacle becomes the topic's
// error. Errors: those of the catalog that may pass.
Status open_topic(const Parts& parts, const Definition& source, MirroredTopic& topic);

}  // namespace weir::connect
