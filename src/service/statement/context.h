// What statements run against. The node makes one for all its doors, and everything in it outlives the threads that run
// statements.
#pragma once

#include "auth/authenticator.h"
#include "base/clock.h"
#include "catalog/catalog.h"
#include "cluster/state.h"
#include "os/disk.h"
#include "query/pool.h"
#include "sql/connector_statements.h"
#include "sql/saved_statements.h"

#include <atomic>
#include <functional>
#include <optional>
#include <span>
#include <string>
#include <vector>

namespace weir::cluster {
class Shards;
}

namespace weir::statement {

// What a sink or source keeps of the events or rows of its relation.
struct ConnectorCopies {
    std::string name;
    bool is_source = false;
    struct Letter {
        std::int64_t number = 0;
        PartitionNo partition = 0;
        std::int64_t offset = 0;
        std::string json;
    };
    std::vector<Letter> letters = {};  // a sink's dead letters
    // Drops these letters, and the errors that may quote what is deleted: all if `drops_errors`, else those that
    // contain one of `values`.
    std::function<Status(const std::vector<std::int64_t>& letters, const std::vector<std::string>& values,
                         bool drops_errors)>
        erase = {};
    std::string answers = {};  // the stream of its RETURNING INTO
};

// A stored sink, source or alert, as plans see it (plan.h).
struct Declared {
    struct CreatedTable {
        std::string name;
        bool is_altered = false;  // a new source would create it differently
        // A column was dropped here. A new source would bring it back if the table followed migrations.
        bool lacks_column = false;
    };
    std::string statement;                          // its CREATE
    std::vector<CreatedTable> created_tables = {};  // by a source, which also keeps their columns current
    // Returns the ALTER that makes a sink or source as another CREATE defines it, wherever that starts: "" if it needs
    // none, and nothing if none can. An alert has no such function.
    std::function<std::optional<std::string>(const sql::ChangeConnector&)> alteration = {};
    // A source's warnings. Each is paired with the name of the flow, sink or source whose CREATE shows it.
    std::vector<std::pair<std::string, std::string>> warnings = {};
};

struct SinkState;  // sink_state.h

using DecodeLines =
    std::function<Result<std::optional<replica::IngestRequest>>(const record::StreamPtr&, std::string lines)>;

struct Context {
    catalog::Catalog& catalog;
    query::Pool& queries;
    query::Pool& own_queries;  // for SHOW, which users' queries must not hold up
    Clock& clock;
    auth::Authenticator& auth;            // for its checks only: identify() belongs to the HTTP loop
    std::atomic<bool>& stopping;          // ends every wait
    std::function<std::string()> leader;  // its name; "": there is none now
    // Runs a statement about a sink or source; empty: this server has none.
    std::function<Result<catalog::Changed>(const sql::ChangeConnector&)> change_connector = {};
    // The same for alerts.
    std::function<Result<catalog::Changed>(const sql::ChangeAlert&, const auth::Caller&)> change_alert = {};
    cluster::Shards* shards = nullptr;  // null: this node is alone
    os::Disk* disk = nullptr;           // needed with `shards`, and by groups.h
    // intake::insert(); empty: this server has no INSERT.
    std::function<replica::IngestOutcome(const record::StreamPtr&, std::string body,
                                         std::span<const PartitionNo> partitions, bool is_dry_run)>
        insert = {};
    // intake::append_once(). It is set if `insert` is.
    std::function<replica::IngestOutcome(const record::StreamPtr&, std::string batch,
                                         std::span<const PartitionNo> partitions, std::int64_t number)>
        append_once = {};
    // intake::decode_lines() for a dry run. It is set if `insert` is.
    DecodeLines decode = {};
    // intake::replace_rows(). It is set if `insert` is.
    std::function<replica::IngestOutcome(const record::StreamPtr&, std::string lines, replica::RowsRead)> replace_rows =
        {};
    // For DELETE; both may be empty.
    std::function<std::vector<ConnectorCopies>(ObjectId relation)> connectors_of = {};
    cluster::ReadState cluster_state = {};
    // For plans; both may be empty. The second makes change_connector and change_alert of a context change only that
    // context's catalog, and no other system.
    std::function<std::vector<Declared>(const catalog::CatalogSnapshot&)> declared = {};
    std::function<void(Context&)> make_trial = {};
    std::function<void()> wake_refresher = {};  // see refresher.h; empty in a trial, which runs no refreshes
    bool is_careful = false;                    // the setting (doubts.h)
    // The sinks that read the relation of this name. It may be empty.
    std::function<std::vector<SinkState>(const std::string& relation)> sinks_of = {};
    std::function<DecodeLines()> keep_decoder = {};  // intake::keep_decoder(). It is set if `insert` is
};

}  // namespace weir::statement
