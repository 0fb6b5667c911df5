// The tree of commands as CLI11 knows it, and what the words of a command line said. Help, completion and the man page
// are read from the same tree.
#pragma once

#include "cli/bench/bench.h"
#include "cli/client/group_command.h"
#include "cli/client/schema_command.h"
#include "cli/demo/demo.h"
#include "server/settings.h"

#include <CLI/CLI.hpp>
#include <cstdint>
#include <string>
#include <vector>

namespace weir::cli {

// What the words said. One for all commands: they share most of it.
struct Words {
    server::TextMap serve_flags;
    std::string config_file;
    bool origin = false;
    std::string server;
    std::string api_key;
    std::string api_key_file;
    std::string ca_file;
    std::string output;
    std::string statement;
    std::string file;
    std::vector<std::string> files;
    std::string input_format;
    std::string encoding;
    std::string separator;
    std::string decimal_mark;
    std::int32_t title_rows = -1;
    bool has_header = false, has_no_header = false;
    double rate = 0;
    std::string min_index;
    std::string timeout;
    std::int64_t rows_max = 0;
    std::string stream;
    std::vector<std::string> streams;
    std::string query;
    std::string dashboard;
    std::string connection;
    std::string sink;
    SchemaWords schema;
    std::string description;
    std::string key_name;
    std::string key_role;
    std::string key_streams;
    std::string from;
    std::string to;
    std::int64_t buckets = 20;
    std::string place;
    std::string where;
    std::int64_t count = -1;
    bool follow = false;
    std::int64_t batch = 1000;
    std::int64_t in_flight = 8;
    std::vector<std::string> edits;
    bool dry_run = false;
    std::string retry_for = "30s";
    std::string prefix;
    BenchOptions bench;
    DemoOptions demo;
    GroupReset group;
    std::string data_dir;
    bool no_open = false;
    std::string node_name;
    std::vector<std::string> node_names;
    bool node_votes = false, is_confirmed = false;
    std::string shard;
    bool is_shard_lost = false, rejoins = false;
    std::string backup_dir;
    std::string topic;
    std::vector<std::string> topics;
    int worker_fd = -1;
    std::string worker_dir;
};

struct Tree {
    CLI::App app{"weir: ingest events over HTTP, deduplicate and aggregate them, and query them with SQL.", "weir"};
    CLI::App* serve = nullptr;
    CLI::App* demo = nullptr;
    CLI::App* sql = nullptr;
    CLI::App* produce = nullptr;
    CLI::App* tail = nullptr;
    CLI::App* stream = nullptr;
    CLI::App* stream_ls = nullptr;
    CLI::App* stream_info = nullptr;
    CLI::App* stream_histogram = nullptr;
    CLI::App* stream_event = nullptr;
    CLI::App* query = nullptr;
    CLI::App* query_ls = nullptr;
    CLI::App* query_show = nullptr;
    CLI::App* query_save = nullptr;
    CLI::App* query_rm = nullptr;
    CLI::App* query_run = nullptr;
    CLI::App* dashboard = nullptr;
    CLI::App* dashboard_ls = nullptr;
    CLI::App* dashboard_export = nullptr;
    CLI::App* dashboard_import = nullptr;
    CLI::App* dashboard_rm = nullptr;
    CLI::App* schema = nullptr;
    CLI::App* schema_ls = nullptr;
    CLI::App* schema_get = nullptr;
    CLI::App* schema_register = nullptr;
    CLI::App* schema_check = nullptr;
    CLI::App* dead_letters_resend = nullptr;
    CLI::App* group_ls = nullptr;
    CLI::App* group_info = nullptr;
    CLI::App* group_reset = nullptr;
    CLI::App* group_rm = nullptr;
    CLI::App* connection_ls = nullptr;
    CLI::App* connection_test = nullptr;
    CLI::App* sink_resend = nullptr;
    CLI::App* sink_discard = nullptr;
    CLI::App* status = nullptr;
    CLI::App* node = nullptr;
    CLI::App* node_ls = nullptr;
    CLI::App* node_add = nullptr;
    CLI::App* node_rm = nullptr;
    CLI::App* node_force_reconfigure = nullptr;
    CLI::App* node_replace = nullptr;
    CLI::App* node_transfer_leader = nullptr;
    CLI::App* shard_ls = nullptr;
    CLI::App* shard_add = nullptr;
    CLI::App* shard_rm = nullptr;
    CLI::App* backup_create = nullptr;
    CLI::App* backup_verify = nullptr;
    CLI::App* backup_restore = nullptr;
    CLI::App* doctor = nullptr;
    CLI::App* inspect = nullptr;
    CLI::App* inspect_wal = nullptr;
    CLI::App* inspect_segment = nullptr;
    CLI::App* inspect_checkpoint = nullptr;
    CLI::App* inspect_state = nullptr;
    CLI::App* bench = nullptr;
    CLI::App* config = nullptr;
    CLI::App* config_check = nullptr;
    CLI::App* config_print = nullptr;
    CLI::App* config_schema = nullptr;
    CLI::App* config_reload = nullptr;
    CLI::App* key = nullptr;
    CLI::App* key_create = nullptr;
    CLI::App* completion = nullptr;
    CLI::App* man = nullptr;
    CLI::App* version = nullptr;
    CLI::App* help = nullptr;
    CLI::App* worker = nullptr;            // the server's own: no help tells of it
    CLI::App* connector_worker = nullptr;  // the same
};

// Fills the tree; parsing it writes into `words`, which outlives it. A command's description is its one line, an
// option's its words in the help, its type name the argument ("" for a switch).
void plant(Tree& tree, Words& words);

// "stream ls": the commands that the parsed words named.
std::string path_of(const Tree& tree);
// What the parsed words want of --help: "all" of --help=all, "" of --help alone.
std::string wanted_help(const Tree& tree);
// That a word names no command where one must stand, and what was perhaps meant. Before parsing.
struct WrongCommand {
    std::string text;   // "": all is well
    std::string below;  // the command whose help lists what there is; "" the program's own
};
WrongCommand wrong_command(const Tree& tree, const std::vector<std::string>& words);
// Why the words could not be parsed, for people.
std::string explain(const CLI::ParseError& failure, const Tree& tree);
// "; did you mean X?", or "".
std::string did_you_mean(std::string_view word, const std::vector<std::string>& candidates);

}  // namespace weir::cli
