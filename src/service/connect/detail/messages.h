// The messages between a server and a connector's process. Both are the same program, so these have no versions.
//
// The server sends an Endpoint and an Order. For a Run, the process then sends Questions. The reply to a question has
// the type of its member `Answer`, and is empty if there is no such member. The archive's process gets ArchiveOrders.
// The last message of every process is an End.
// Definitions, progress and the states of tables and topics travel as the texts that the log keeps (model.h).
#pragma once

#include "base/format.h"
#include "base/reason.h"
#include "base/result.h"

#include <cstdint>
#include <string>
#include <variant>
#include <vector>

namespace weir::connect::message {

// clang-format off
struct Endpoint { std::string url, secret, options; };  // of the connection
// `text` is the result, or the detail of the error.
struct End { bool has_failed{}; std::string text{}; Errc code{}; Reason reason{}; std::string subject{}; };
// End is the first alternative of every variant that a process sends, so any of them can decode it.
using Outcome = std::variant<End>;

struct TestConnection {};
struct LoadIcebergTable { std::string target, reader_key_id, reader_secret; };
struct DescribeTables { std::string definition; bool needs_key = false; };
struct DescribeTopics { std::string definition; };
struct DropSlot { std::string slot; std::uint32_t log = 0; };
struct EndSession { std::string client_id; };
struct Run {
    std::vector<std::string> definitions;  // one connector, or all sources that share a slot
    std::string shard_dir;
    std::uint64_t number = 0;
    Format format = {};
    std::int64_t delay_ms = 0;  // this field and the next are as in Job
    std::uint64_t mask_secret = 0;
};
struct WriteArchive { std::string history; };
using Order =
    std::variant<TestConnection, LoadIcebergTable, DescribeTables, DescribeTopics, DropSlot, Run, WriteArchive,
                 EndSession>;

// Questions of any run. The server answers a question that changes state once the change is in the log.
struct Load { std::string id, part; using Answer = std::string; };
struct Save { std::string id, part, text; };
struct Settle {};  // waits until view.db has all that the run has stored
struct Hold { std::uint64_t bytes = 0; using Answer = std::uint64_t; };  // answer: the bytes that the process may hold
// `keys`: of changed rows. With them, the run has been told of all changes up to `entry`.
struct News { bool has_gap = false; std::vector<std::string> keys = {}; std::int64_t entry = 0; };
struct Wait { std::int64_t timeout_ms = 0; using Answer = News; };
struct Store {
    std::string progress, events;
    std::int32_t partition = -1;  // of a Kafka record batch; -1: the events are NDJSON
    struct Answer { std::int64_t rejected = 0; std::string refusal = {}; };  // of a whole Kafka batch
};

// An MQTT source has sent all its acknowledgements. Answer: whether it must close its connection and end.
struct Acknowledged { bool is_idle = false; using Answer = bool; };

// What sinks ask.
struct Letter { std::int64_t number = 0; std::string text; };
struct ListLetters { using Answer = std::vector<Letter>; };
struct KeepLetter { Letter letter; bool is_new = false; using Answer = std::string; };  // answer: why not, or ""
struct ForgetLetters { std::vector<std::int64_t> numbers; };
struct LastPass { using Answer = std::string; };  // answer: the pass that the last run noted
struct NotePass {
    std::string pass;
    enum class Written : std::uint8_t { unknown, some, all } written = Written::unknown;  // of the changed keys
    std::string first_unwritten = {};
};
// See circles.h. The records up to the entry `copied_through` came from the sink's own target.
struct CircleState { std::string why_wait = {}; std::uint64_t copied_through = 0; };
struct CheckCircle { using Answer = CircleState; };
struct CallBatch { std::int64_t partition = 0; std::string records; };  // a Kafka record batch
struct StoreAnswers { std::string progress; std::vector<std::int64_t> ended_letters; std::vector<CallBatch> batches; };

// A source of files asks which sinks write the stream that it fills to files.
struct OwnSink { std::string name, epoch; };
struct ListOwnSinks { using Answer = std::vector<OwnSink>; };

// What sources with tables ask (mirrors.h, source_readers.h).
struct ListTables { std::string source_id; using Answer = std::vector<std::string>; };
// `lines` are NDJSON, and `keys` as in change_keys.h.
struct TableBatch { std::string relation; std::uint64_t relation_id = 0; std::string lines, keys; };
struct StoreTables {
    std::vector<Save> parts = {};
    std::vector<TableBatch> batches = {};
    using Answer = std::vector<std::int64_t>;  // how many of each batch were rejected
};
struct MirrorChange { std::string refusal = {}; bool may_pass = false; std::uint64_t opened_id = 0; };
struct OpenMirror { std::string source_id, relation, columns, target; using Answer = MirrorChange; };
struct AlterMirror { std::string sql; std::vector<std::string> key; bool is_dry_run{}; using Answer = MirrorChange; };
struct ReadColumns { std::string mirror; using Answer = std::vector<std::string>; };  // answer: those that flows read
struct AnyReader { std::string mirror; using Answer = std::string; };  // answer: a reader's name, or ""
struct MayEmpty { std::string mirror, removal; using Answer = std::string; };  // answer: why not, or ""
struct KeepsMember { std::string stream, member; using Answer = bool; };
struct NoteStreamCopy { bool is_running = false; };

// What sources with topics ask (topic_mirrors.h, catalog/mirrored_topics.h). They save topics with StoreTables.
struct ListTopics { using Answer = std::string; };
struct OpenTopic { std::string topic; using Answer = std::string; };  // answer: the topic after open_topic()
struct ForgetTopic { std::string name; };
struct TopicBatch {
    std::string topic;
    std::uint64_t stream_id = 0;
    std::int32_t partition = 0;
    std::int64_t end_offset = 0, min_time_ms = 0;
    std::string records = {};
};
struct StoreTopics { std::string progress; std::vector<TopicBatch> batches; };
struct SchemaReference { std::string name, subject; std::int32_t version = 0; };
struct ImportSchema {
    std::string subject, type, text;
    std::int32_t version = 0, id = 0;
    bool is_deleted = false;
    std::vector<SchemaReference> references = {};
    using Answer = std::string;  // why not, or ""
};
struct ImportLevel { std::string subject, compatibility; };
struct CommitGroup { std::string section; using Answer = bool; };  // a log::GroupCommit; answer: it was stored
struct Request { std::string name, text; };
struct ListRequests { std::string prefix; using Answer = std::vector<Request>; };  // answer: open requests
struct EndRequest { std::string name, failure; };

using Question =
    std::variant<End, Load, Save, Settle, Hold, Wait, Store, ListLetters, KeepLetter, ForgetLetters, LastPass, NotePass,
                 StoreAnswers, ListTables, StoreTables, OpenMirror, AlterMirror, ReadColumns, AnyReader, MayEmpty,
                 KeepsMember, NoteStreamCopy, ListTopics, OpenTopic, ForgetTopic, StoreTopics, ImportSchema,
                 ImportLevel, CommitGroup, ListRequests, EndRequest, CheckCircle, ListOwnSinks, Acknowledged>;
template <class Asked>
typename Asked::Answer answer_type(const Asked*);
void answer_type(const void*);
template <class Asked>
using AnswerTo = decltype(answer_type(static_cast<const Asked*>(nullptr)));

// The calls of archive::Writer.
struct FindEnd { std::int64_t now_ms = 0; };
struct PutLineage { std::string parent; std::int64_t now_ms = 0; };
struct PutLog { std::string head, entries; };
struct BeginBase { std::string base; };
struct PutPiece { std::uint32_t file = 0; std::string bytes; };
struct EndBase {};
struct Expire { std::int64_t before_ms = 0; };
using ArchiveOrder = std::variant<FindEnd, PutLineage, PutLog, BeginBase, PutPiece, EndBase, Expire>;
struct Archived {
    std::uint64_t uploaded_bytes = 0;
    std::string end = {};                          // of FindEnd
    std::vector<std::uint32_t> needed_files = {};  // of BeginBase
};
struct Retrying { std::string why; };
using ArchiveReply = std::variant<End, Archived, Retrying>;
// clang-format on

}  // namespace weir::connect::message
