// Messages between a server and a connector's process. After the first one, the process asks and the server answers.
//
//   message: length u32 | kind u8 | {length u32, text}...
//
//   kind    from      texts                                           answer
//   test    server    url, secret, options                            -
//   table   server    the same, target, reader's key id and secret    -
//   describe  server  the same, definition, "table" if it needs keys  -
//   drop_slot server  the same, slot                                  -
//   run     server    the same, definition, folder, run, format,      -
//                     for a slot: ms to wait first, the secret of MASK, the other definitions
//   load    process   part, id of the connector                       its text
//   save    process   part, id, text                                  (once it is in the log)
//   store   process   progress, events as NDJSON                      how many were rejected
//   store   process   progress, a Kafka record batch, its partition   the same; or 0, and why it was refused
//   hold    process   bytes of memory that it holds                   how many it may hold
//   letters process   -                                               number and text of each dead letter
//   keep    process   number, text of a dead letter, "new" or ""      "" once it is in the log, or why it cannot be
//   forget  process   numbers of dead letters                         (once they are gone)
//   settle  process   -                                               (once view.db has all that it has stored)
//   wait    process   milliseconds at most                            keys of changed rows; or kind `gap`
//   pass    process   -                                               what the last run has noted of its pass
//   note    process   that text; which changed keys are written:      -
//                     "all", or "some" and the first that is left
//   end     process   Errc ("": success), text, Reason, its subject   -
//
// A sink with RETURNING INTO also asks:
//
//   store_answers  progress; n; n dead letters that go; then for each partition: its number, a Kafka record batch
//
// The process of a replication slot also asks:
//
//   tables        id of a source                                      each SourceTable
//   store_tables  n; n texts: id, part, text, ...; then for each      how many of each batch were rejected
//                 batch: relation, its id, NDJSON, change_keys.h
//   open_mirror   id of a source, relation, columns, target           why not, "passing" or "", the mirror's id
//   alter_mirror  ALTER TABLE, "dry" or "", the columns of a new key  why not, "passing" or ""
//   read_columns  mirror                                              its columns that flows read
//   any_reader    mirror                                              the name of one, or ""
//   may_empty     mirror, the removal as in sql/protection.h          why not, or ""
//   keeps_member  stream of changes, member of `after`                "yes" or "" (source_readers.h)
//   copying       "yes" while it copies into a stream, or ""          -
//
// The process that mirrors a Kafka cluster saves its topics with store_tables, and also asks:
//
//   topics         -                                                  all MirroredTopics
//   open_topic     a MirroredTopic                                    the same, after open_topic()
//   forget_topic   its name                                           (once its stream is open)
//   store_topics   progress; then for each batch: topic, id of its stream, partition, end offset, earliest time, bytes
//   import_schema  subject, version, id, type, text, "deleted" or ""; why not, or ""
//                  then for each reference: name, subject, version
//   import_level   subject, compatibility                             -
//   commit_group   an encoded log::GroupCommit                        "refused", or nothing
//   requests       their prefix (catalog/mirrored_topics.h)           name and text of each open one
//   end_request    its name, why it has failed or ""                  -
//
// The process of the archive gets `archive` (url, secret, options, history), and then answers the server. The kinds
// from `find_end` to `put_lineage` are the calls of archive::Writer. An answer has its result and the bytes that were
// uploaded. A `note` before it says why a request is repeated.
#pragma once

#include "base/number_text.h"
#include "base/result.h"

#include <cstddef>
#include <cstdint>
#include <functional>
#include <string>
#include <utility>
#include <vector>

namespace weir::connect {

struct Message {
    enum class Kind : std::uint8_t {
        test,
        describe,
        drop_slot,
        run,
        load,
        save,
        store,
        hold,
        letters,
        keep,
        forget,
        settle,
        wait,
        pass,
        note,
        end,
        answer,
        gap,
        table,
        tables,
        store_tables,
        open_mirror,
        alter_mirror,
        read_columns,
        any_reader,
        may_empty,
        keeps_member,
        copying,
        archive,
        find_end,
        put_log,
        begin_base,
        put_piece,
        end_base,
        expire,
        put_lineage,
        store_answers,
        topics,
        open_topic,
        forget_topic,
        store_topics,
        import_schema,
        import_level,
        commit_group,
        requests,
        end_request
    } kind = Kind::answer;
    std::vector<std::string> texts = {};

    std::string text(std::size_t at) const { return at < texts.size() ? texts[at] : ""; }
    std::int64_t number(std::size_t at) const { return leading_number<std::int64_t>(text(at)); }  // 0 if it is none
};

// Calls block, and ask `gives_up` a few times a second, unless it is null. Errors: cancelled (it said so), io (the
// other end is gone).
class Channel {
  public:
    Channel(int socket, std::function<bool()> gives_up) : socket_(socket), gives_up_(std::move(gives_up)) {}
    Status send(const Message& message) const;
    Result<Message> receive() const;

  private:
    Status wait_for(short event) const;
    Result<std::string> read(std::size_t size) const;

    int socket_;
    std::function<bool()> gives_up_;
};

}  // namespace weir::connect
