// The child side: one query after the other, each in one snapshot.
//
// Nothing here tries to survive what a query does to its own process: an allocation that fails ends it, and the parent
// spawns another.
#include "base/ascii.h"
#include "base/doubts.h"
#include "base/number_text.h"
#include "base/reason.h"
#include "base/sanitizer.h"
#include "base/text.h"
#include "base/utf8.h"
#include "binder/exact_types.h"
#include "binder/rewrite.h"
#include "os/clock.h"
#include "os/confine.h"
#include "os/heap.h"
#include "os/priority.h"
#include "os/process.h"
#include "os/real_disk.h"
#include "os/task_pool.h"
#include "os/thread.h"
#include "os/unnamed_file.h"
#include "os/usage.h"
#include "query/bindings.h"
#include "query/catalog_reader.h"
#include "query/explain.h"
#include "query/pool.h"
#include "query/row_source.h"
#include "query/shown_values.h"
#include "query/view_db.h"
#include "query/wire.h"
#include "record/json_syntax.h"
#include "store/reader.h"
#include "store/spill.h"
#include "syntax/advice.h"

#include <algorithm>
#include <atomic>
#include <cerrno>
#include <cmath>
#include <cstdio>
#include <fcntl.h>
#include <memory>
#include <new>
#include <optional>
#include <poll.h>
#include <sys/socket.h>
#include <time.h>
#include <unistd.h>
#include <utility>

namespace weir::query {
namespace {

// The sanitizers reserve terabytes of addresses, where the limit would stop the process at once, and need more of the
// kernel to report than the filter leaves.
constexpr bool confines = !sanitized;

constexpr std::uint64_t open_files_max = 4'096;     // two a scan, and the runs of the streams that ids are looked up in
constexpr std::int64_t cpu_slack_s = 2;             // beyond the query's own time: for what the parent does not kill
constexpr std::uint64_t cached_part_of_memory = 8;  // a query over more of the log than this leaves the cache alone

constexpr std::int64_t explain_us_max = 200'000;  // for views that an EXPLAIN reads on its way
constexpr std::int64_t near_misses_us_max = 3'000'000;

constexpr int idle_ms = 100;
constexpr std::size_t default_threads_max = 16;
constexpr std::uint64_t thread_bytes_min = 8 * limits::mib;  // of the memory limit

constexpr int exit_ok = 0;
constexpr int exit_protocol = 70;

// The server's end of the socket is gone when the server is, however it ended: then nobody wants the result. A thread
// watches, for a query may not look up for seconds. (PR_SET_PDEATHSIG would not do: it means the thread that spawned
// us, and a thread of a pool may end earlier.)
void exit_with_parent(int fd) {
    while (true) {
        pollfd watched{fd, POLLRDHUP, 0};
        const int ready = ::poll(&watched, 1, -1);
        if (ready > 0 && (watched.revents & (POLLRDHUP | POLLHUP | POLLERR | POLLNVAL)) != 0) ::_exit(exit_ok);
        if (ready < 0 && errno != EINTR) ::_exit(exit_ok);
    }
}

// Addresses that the process has now, from the first number of /proc/self/statm (pages). 0: unknown.
std::uint64_t address_space_bytes(std::FILE* statm) {
    unsigned long long pages = 0;
    const bool read = statm != nullptr && std::fscanf(statm, "%llu", &pages) == 1;
    return read ? pages * static_cast<std::uint64_t>(::sysconf(_SC_PAGESIZE)) : 0;
}

class Channel {
  public:
    explicit Channel(int fd) : fd_(fd) {}

    // Goes with what is sent next: a small result is one message, and wakes the parent once.
    void hold(std::string_view bytes) { held_ += bytes; }

    // Blocks while the parent does not read: that is the backpressure. The parent gone: this process ends.
    void send(std::string_view bytes) {
        if (!held_.empty()) {
            held_ += bytes;
            const std::string all = std::exchange(held_, {});
            return send(all);
        }
        while (!bytes.empty()) {
            const ssize_t sent = ::send(fd_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
            if (sent < 0 && errno == EINTR) continue;
            if (sent <= 0) ::_exit(exit_ok);
            bytes.remove_prefix(static_cast<std::size_t>(sent));
        }
    }

    // The next frame; nullopt: the parent closed, or sent what is none.
    std::optional<Frame> receive() {
        while (true) {
            auto frame = buffer_.next();
            if (!frame) return std::nullopt;
            if (frame.value()) return frame.value();
            // An idle worker gives back what a large query took. Between two that follow each other it would cost as
            // much as a short one takes.
            pollfd watched{fd_, POLLIN, 0};
            if (::poll(&watched, 1, idle_ms) == 0) os::return_freed_memory();
            constexpr std::size_t step = 64 * limits::kib;
            const ssize_t got = ::recv(fd_, buffer_.room(step), step, 0);
            if (got < 0 && errno == EINTR) continue;
            if (got <= 0) return std::nullopt;
            buffer_.received(static_cast<std::size_t>(got));
        }
    }

    int fd() const { return fd_; }

  private:
    int fd_;
    FrameBuffer buffer_;
    std::string held_;
};

// The file that the parent handed over, and makes larger on request.
class HandedFile final : public store::SpillDisk {
  public:
    explicit HandedFile(Channel& channel) : channel_(channel), file_(channel.fd() + 1) {}
    int fd() const { return file_.fd(); }

    Result<std::uint64_t> grow() override {
        channel_.send(spill_frame(0));
        const std::optional<Frame> answer = channel_.receive();
        if (!answer) ::_exit(exit_ok);
        if (answer->type != FrameType::spill) return decode_error(answer->body);
        return WireReader(answer->body).u64();
    }
    Status write(std::uint64_t offset, std::string_view bytes) override { return file_.write(offset, bytes); }
    Status read(std::uint64_t offset, std::span<char> bytes) override { return file_.read(offset, bytes); }

  private:
    Channel& channel_;
    os::UnnamedFile file_;
};

// Gathers rows into frames, and cuts those that are too large for one.
class ChannelSink final : public store::RowSink {
  public:
    ChannelSink(Channel& channel, const std::vector<std::string>& types, std::span<const sql::TimeBucket> buckets = {})
        : channel_(channel), types_(types), buckets_(buckets) {}

    bool columns(const std::vector<store::ResultColumn>& columns) override {
        std::size_t bytes = 0;
        for (const store::ResultColumn& column : columns)
            bytes += column.name.size();
        std::vector<QueryColumn> told = columns_of(columns, types_, buckets_);
        // A column without AS is named by its expression, which may have a large value.
        for (QueryColumn& column : told)
            if (bytes > column_names_bytes_max)
                column.name.resize(cut_utf8(column.name, column_names_bytes_max / told.size()).size());
        shown_ = ShownValues(told);
        repeated_rows_ = all_rows_;
        if (all_rows_ == 0) columns_ = columns_frame(told);
        computed_integers_.clear();
        for (std::size_t c = 0; c < told.size(); ++c)
            if (told[c].type == "INTEGER" && columns[c].declared_type.empty()) computed_integers_.push_back(c);
        is_json_column_.clear();
        for (const QueryColumn& column : told)
            is_json_column_.push_back(column.type == "JSON");
        return true;
    }

    bool row(const std::vector<store::Value>& held) override {
        if (repeated_rows_ > 0) {
            --repeated_rows_;
            return true;
        }
        const std::vector<store::Value>& values = shown_.of(held);
        // SQLite goes on with a REAL where the arithmetic of integers overflows.
        for (const std::size_t c : computed_integers_) {
            if (values[c].type != store::ValueType::real || std::abs(values[c].real) < 0x1p63) continue;
            fault_ = with_reason(Reason::numeric_overflow,
                                 make_error(Errc::invalid_argument, "integer overflow: a value in column ", c + 1,
                                            " does not fit into 64 bits. Compute it with x::numeric or x::real"));
            return false;
        }
        std::size_t bytes = 0;
        for (const store::Value& value : values)
            bytes += value.text.size() + 16;
        if (bytes > row_bytes_max) return refuse(concat("a row of the result has more than ", row_bytes_max, " bytes"));
        tell_columns();
        ++all_rows_;
        if (rows_ > 0 && frame_.size() + bytes > frame_bytes_target) {
            end_rows();
            channel_.send(frame_);
        }
        if (bytes > whole_row_bytes_max) {
            send_parts(values);
            return true;
        }
        if (rows_ == 0) {
            frame_.clear();
            (void)begin_frame(frame_, FrameType::rows);
            WireWriter(frame_).u32(0);
        }
        WireWriter writer(frame_);
        for (const store::Value& value : values)
            put_value(writer, value);
        ++rows_;
        return true;
    }

    // The last rows go with what ends the query.
    void finish() {
        tell_columns();
        if (rows_ == 0) return;
        end_rows();
        channel_.hold(frame_);
    }
    bool has_rows() const { return all_rows_ > 0; }
    // Why the result cannot be sent.
    const Status& fault() const { return fault_; }

  private:
    bool refuse(std::string why) {
        fault_ = Error{Errc::too_large, std::move(why)};
        return false;
    }
    void tell_columns() {
        if (!columns_.empty()) channel_.hold(std::exchange(columns_, {}));
    }
    void end_rows() {
        const le32 count(rows_);
        frame_.replace(sizeof(le32) + 1, sizeof count, bytes_of(count));
        end_frame(frame_, 0);
        rows_ = 0;
    }
    void send_parts(const std::vector<store::Value>& values) {
        for (std::size_t column = 0; column < values.size(); ++column) {
            store::Value rest = values[column];
            RowPart part{.column = column, .value = rest};
            part.is_json = is_json_column_[column] && rest.type == store::ValueType::text && record::is_json(rest.text);
            do {
                part.value.text = part_of(rest);
                rest.text.remove_prefix(part.value.text.size());
                part.ends = rest.text.empty();
                channel_.send(part_frame(part));
                part.begins = false;
            } while (!part.ends);
        }
    }

    Channel& channel_;
    const std::vector<std::string>& types_;
    const std::span<const sql::TimeBucket> buckets_;
    ShownValues shown_;
    std::vector<bool> is_json_column_;
    std::vector<std::size_t> computed_integers_;  // the columns of the result
    std::string frame_;
    std::uint32_t rows_ = 0;
    std::string columns_;  // their frame, until the first row or the end: a query may begin anew before
    std::uint64_t all_rows_ = 0;
    std::uint64_t repeated_rows_ = 0;  // of a query that began anew: they were taken already
    Status fault_;
};

std::vector<sql::Argument> arguments_of(const QueryRequest& request) {
    std::vector<sql::Argument> arguments;
    std::uint64_t amounts = request.amount_parameters;
    for (const OwnedValue& value : request.parameters) {
        sql::Argument& argument = arguments.emplace_back();
        argument.is_exact = request.has_exact_parameters && (amounts & 1U) == 0;
        amounts >>= 1U;
        argument.is_text = value.type == store::ValueType::text;
        if (value.type != store::ValueType::blob) argument.text = value.text;
        if (!value.text.empty()) continue;
        if (value.type == store::ValueType::integer) append_integer(argument.text, value.integer);
        if (value.type == store::ValueType::real) append_real(argument.text, value.real);
    }
    return arguments;
}

bool searches_text(const sql::PushedScan& scan) {
    return !std::ranges::all_of(scan.conditions, &sql::TextSearch::is_empty, &sql::PushedScan::Condition::search);
}

class QueryWorker {
  public:
    QueryWorker(int fd, std::string shard_dir)
        : channel_(fd), shard_dir_(std::move(shard_dir)), disk_(os::make_real_disk()) {
        if (::fcntl(fd + 1, F_GETFD) >= 0) spill_file_ = std::make_unique<HandedFile>(channel_);
    }

    int serve() {
        const auto first = channel_.receive();
        if (!first) return exit_ok;
        auto hello = first->type == FrameType::hello ? read_hello(first->body) : Result<Hello>(Error{});
        if (!hello) return exit_protocol;
        Status ready = open(hello.value());
        if (ready) ready = close_off(hello.value());
        while (true) {
            const auto frame = channel_.receive();
            if (!frame) return exit_ok;
            if (frame->type == FrameType::scan) {
                pushes_down_ = false;
                continue;
            }
            if (frame->type != FrameType::query) return exit_protocol;
            auto request = read_query(frame->body);
            if (!request) return exit_protocol;
            auto done = ready ? run(request.value()) : Result<Done>(ready.error());
            pushes_down_ = true;
            spill_.forget_disk();  // the parent empties it
            if (done) {
                channel_.send(done_frame(done.value().applied, done.value().truncated, done.value().warnings,
                                         catalog_->met_damaged_column_file(), identities_));
            } else {
                channel_.send(error_frame(done.error()));
                // What is open cannot be opened again. The parent sends nothing more to this process.
                if (ends_worker(done.error().code)) return exit_ok;
            }
        }
    }

  private:
    // Everything that needs more of the kernel than a query may have: SQLite writes into the shared memory beside its
    // log, which the first snapshot opens.
    Status open(const Hello& hello) {
        // Joins, groups and the blocks of a scan get a quarter of the memory each, and the spill files' start an
        // eighth.
        spill_ = store::SpillSpace(spill_file_.get(), hello.memory_bytes / 8);
        store::ReadMemory shares{&spill_};
        if (hello.memory_bytes > 0) shares.join_bytes = hello.memory_bytes / 4;
        auto reader = store::Reader::open(
            shard_dir_ + "/view.db", [this] { return clock_.monotonic_us(); }, shares);
        if (!reader)
            return with_reason(Reason::bad_file, {Errc::io, reader.error().detail, reader.error().os_errno},
                               shard_dir_ + "/view.db");
        reader_ = std::move(reader).value();
        TRY(reader_->begin_snapshot());
        reader_->end_snapshot();
        query_clock_.mask_secret = hello.fingerprint_seed;
        catalog_ = std::make_unique<CatalogReader>(*reader_, *disk_, shard_dir_,
                                                   record::FingerprintKey{hello.fingerprint_seed});
        const std::uint64_t memory = os::memory_of_this_machine();
        if (memory > 0) catalog_->set_cached_bytes_max(memory / cached_part_of_memory);
        ::tzset();  // reads a file
        return {};
    }

    // From here on this process reads below its folder, computes, and talks to its parent. The other threads come
    // between the two locks: they are to have the first, and the second allows no thread.
    Status close_off(const Hello& hello) {
        const std::uint64_t memory_bytes = hello.memory_bytes;
        std::FILE* statm = std::fopen("/proc/self/statm", "re");  // while it can be opened
        bool locked = !confines;
        if (confines) {
            TRY(os::limit_files(open_files_max));
            locked = TRY(os::restrict_files_to(shard_dir_));
        }
        watch_parent();
        os::keep_freed_memory(memory_bytes);
        start_scan_threads(hello);
        if (confines) {
            // On top of what is mapped already: libraries, stacks.
            if (memory_bytes > 0) TRY(os::limit_memory(address_space_bytes(statm) + memory_bytes));
            locked = TRY(os::restrict_system_calls(spill_file_ ? spill_file_->fd() : -1)) && locked;
        }
        if (statm != nullptr) std::fclose(statm);
        if (!locked)
            (void)std::fputs(
                "weir: this kernel does not confine queries (Landlock and seccomp); the SQL layer's own rules remain\n",
                stderr);
        return {};
    }

    // All at once, because a confined worker cannot start threads. The main thread scans as well.
    void start_scan_threads(const Hello& hello) {
        std::size_t threads = hello.threads > 0 ? hello.threads : std::min(os::usable_cores(), default_threads_max);
        if (hello.memory_bytes > 0)
            threads = std::min(threads, std::max<std::size_t>(hello.memory_bytes / thread_bytes_min, 1));
        scan_threads_.emplace("weir-scan", os::TaskPool::Options{threads - 1});
        CatalogReader::ScanOptions scans{&*scan_threads_};
        if (hello.memory_bytes > 0) scans.group_bytes_max = scans.block_bytes_max = hello.memory_bytes / 4;
        if (spill_.has_disk()) scans.spill = &spill_;
        scans.open_thread_reader = [this] {
            auto reader = store::Reader::open(":memory:", [this] { return clock_.monotonic_us(); });
            if (reader) reader.value()->set_clock(query_clock_);
            return reader;
        };
        catalog_->set_scan_options(scans);
    }

    void watch_parent() {
        // A thread that begins asks the kernel for more than one that runs.
        auto runs = std::make_shared<std::atomic<bool>>(false);
        std::jthread watch = os::start_thread("parent-watch", [fd = channel_.fd(), runs] {
            runs->store(true);
            runs->notify_one();
            exit_with_parent(fd);
        });
        watch.detach();  // it ends with the process
        runs->wait(false);
    }

    Result<Done> run(const QueryRequest& request) {
        const std::int64_t deadline_us = clock_.monotonic_us() + request.timeout_ms * 1000;
        const std::int64_t longest_ms = request.timeout_ms + (request.extends_timeout ? limits::sql_long_result_ms : 0);
        TRY(os::allow_cpu_seconds(static_cast<std::uint64_t>(longest_ms / 1000 + cpu_slack_s) *
                                  (1 + scan_threads_->count())));
        query_clock_.now_ms = request.now_ms;
        query_clock_.append_ms = request.append_ms;
        reader_->set_clock(query_clock_);
        TRY(reader_->begin_snapshot());
        auto result = run_in_snapshot(request, deadline_us);
        const bool lacks_segment =
            !result && result.error().code == Errc::deadline && result.error().os_errno == ENOENT;
        const std::string starts = lacks_segment ? log_starts() : "";
        reader_->end_snapshot();
        reader_->clear_names();
        if (!lacks_segment) return result;
        // Retention and DROP change the rows before they remove a file.
        const bool was_deleted =
            TRY(in_snapshot(*reader_, [this] { return Result<std::string>(log_starts()); })) == starts;
        if (!was_deleted) return result;
        const std::string& missing = result.error().subject;
        return with_reason(Reason::bad_file, make_error(Errc::corrupt, missing, " is missing"), missing);
    }

    std::string log_starts() {
        std::string all;
        (void)reader_->query_internal("SELECT stream || ' ' || start_offset || ' ' FROM main._ends",
                                      [&all](const Row& row) { all += row[0].text; });
        return all;
    }

    // EXPLAIN's answer: lines of text.
    Result<Done> answer_lines(const std::vector<std::string>& lines) {
        const std::vector<std::string> types = {"TEXT"};
        ChannelSink sink(channel_, types);
        sink.columns({{"plan", "TEXT"}});
        for (const std::string& line : lines)
            (void)sink.row({store::Value::of(line)});
        sink.finish();
        return Done{catalog_->applied(), false};
    }

    Result<Done> describe(const std::string& name) {
        const sql::TableShape* shape = catalog_->find(name);
        TRY(Status(catalog_->status()));
        if (shape == nullptr)
            return make_error(Errc::not_found, "there is no stream, view or table ", name, "; SHOW TABLES lists them");
        std::vector<QueryColumn> columns;
        for (const auto& [column, type] : std::span(shape->columns).first(shape->columns.size() - shape->hidden))
            columns.push_back({column, type == sql::some_uuid ? "UUID" : sql::shown_type(type)});
        return answer_columns(columns, {});
    }

    // DESCRIBE's answer.
    Done answer_columns(const std::vector<QueryColumn>& columns, const Warnings& warnings) {
        const std::vector<std::string> types;
        ChannelSink sink(channel_, types);
        sink.columns({{"name", "TEXT"}, {"type", "TEXT"}});
        for (const QueryColumn& column : columns)
            (void)sink.row({store::Value::of(column.name), store::Value::of(column.type)});
        sink.finish();
        return Done{catalog_->applied(), false, warnings};
    }

    // Says how to read a member of a declared stream that has no column for it.
    std::string advice_on_member(const sql::RewrittenQuery& query, const std::string& column) {
        const std::string name = column.substr(column.rfind('.') + 1);
        // That gives NULL for a misspelt column or a text in double quotes. statement/ names those.
        std::vector<std::string> columns;
        for (const std::string& table : query.tables)
            if (const sql::TableShape* shape = catalog_->find(table))
                for (const auto& one : shape->columns)
                    columns.push_back(lower_ascii(one.first));
        const std::string near = nearest(lower_ascii(name), columns);
        if ((!near.empty() && edit_distance(lower_ascii(name), near) * 3 <= name.size()) ||
            !syntax::advice_on_quotes(query.sql, column).empty())
            return {};
        for (const std::string& table : query.tables) {
            const record::StreamPtr stream = catalog_->stream_named(table);
            if (stream == nullptr || stream->is_table() || stream->is_derived || stream->schema.registered != nullptr ||
                stream->schema.column(name) >= 0 || sql::is_hidden_column(name))
                continue;
            const std::string path = name == column && name != "payload" ? name : "$.path";
            return concat("; for a member of the events of ", table, ", write _value ->> ", sql::quote_string(path),
                          ", or use ALTER STREAM ", sql::quoted_if_needed(table), " ADD COLUMN");
        }
        return {};
    }

    Error in_text_of(const sql::RewrittenQuery& query, Error error) {
        if (error.reason == Reason::no_such_column) error.detail += advice_on_member(query, error.subject);
        if (error.reason == Reason::no_such_table && lower_ascii(error.subject).starts_with("public."))
            error.detail += "; only the PostgreSQL port has the schema public, so write the name alone";
        if (error.position >= 0)
            error.position = static_cast<std::int64_t>(query.user_position(static_cast<std::size_t>(error.position)));
        return error;
    }

    void identify(const QueryRequest& request, std::string_view table) {
        if (const sql::TableShape* shape = request.wants_identities ? catalog_->find(table) : nullptr)
            identities_ = shape->identities;
    }

    struct Statement {
        const sql::RewrittenQuery& query;
        const std::vector<store::Value>& parameters;
        const std::optional<std::string>& by_members;  // the same query, if it can look its joined members up
    };

    // Replaces `plan` by the next simpler one, and `ran` by its outcome. If there is none, `plan` becomes empty, and
    // the statement can run without pushdown.
    Status run_simpler_plan(const Statement& statement, std::optional<sql::Pushdown>& plan, store::ReadLimits limits,
                            store::RowSink& sink, Result<bool>& ran) {
        const std::optional<PushOptions> options = plan ? options_after(*plan) : std::nullopt;
        plan = options ? TRY(catalog_->push_down(statement.query, statement.parameters, *options)) : std::nullopt;
        limits.prepare = catalog_->take_preparation();
        if (plan && statement.by_members && plan->misses_join_key) plan.reset();
        if (!plan)
            return catalog_->keep_joined_views(statement.by_members.value_or(statement.query.sql),
                                               statement.parameters);
        std::vector<store::Value> parameters = statement.parameters;
        parameters.resize(sql::parameter_count(plan->sql));
        TRY(catalog_->keep_joined_views(plan->sql, parameters));
        ran = reader_->run(plan->sql, parameters, limits, sink);
        return {};
    }

    // A plan with merged subqueries may convert values that the statement never reaches. So if such a plan gives
    // warnings, this runs the statement again without the merge and returns the warnings of that run. Returns nullopt
    // if the run fails or takes too long.
    std::optional<Warnings> unmerged_warnings(const Statement& statement, store::ReadLimits limits) {
        struct IgnoringSink final : store::RowSink {
            bool columns(const std::vector<store::ResultColumn>&) override { return true; }
            bool row(const std::vector<store::Value>&) override { return true; }
        } ignored;
        const std::int64_t now_us = clock_.monotonic_us();
        limits.deadline_us = now_us + (limits.deadline_us - now_us) / 2;
        std::optional<sql::Pushdown> plan = sql::Pushdown{};
        plan->is_merged = true;
        Result<bool> ran = Error{Errc::unsupported, ""};
        const auto goes_on = [&ran] {
            return !ran && ran.error().code != Errc::deadline && ran.error().code != Errc::too_large;
        };
        while (plan && goes_on())
            if (!run_simpler_plan(statement, plan, limits, ignored, ran)) return std::nullopt;
        if (goes_on())
            ran =
                reader_->run(statement.by_members.value_or(statement.query.sql), statement.parameters, limits, ignored);
        return ran ? std::optional(reader_->warnings()) : std::nullopt;
    }

    Result<Done> run_in_snapshot(const QueryRequest& request, std::int64_t deadline_us) {
        TRY(catalog_->begin(request));
        identities_.clear();
        const Warnings of_bindings = TRY(check_bindings(*catalog_, request));
        const auto explain = read_explain(request.sql);
        // A query plan or a view's state would reveal the row counts of all customers.
        if (explain && !explain->lists_columns && request.scope.has_customers())
            return Error{Errc::forbidden, "a customer can only run a SELECT"};
        if (explain && explain->is_view) return answer_lines(TRY(catalog_->explain_view(explain->text)));
        if (explain && explain->is_describe) {
            identify(request, explain->text);
            return describe(explain->text);
        }
        std::vector<std::string> notes;
        if (explain) catalog_->explain_into(&notes);
        auto rewritten = sql::rewrite_query(
            explain ? explain->text : request.sql, [this](std::string_view name) { return catalog_->find(name); },
            arguments_of(request), request.time_zone);
        TRY(Status(catalog_->status()));
        sql::RewrittenQuery query = TRY(std::move(rewritten));
        // DESCRIBE only reports the doubts, so that a program can find them.
        const bool refuses_doubts = request.refuses_doubts && (!explain || !explain->lists_columns);
        const bool is_stored = !refuses_doubts || !request.bindings.empty() || request.has_exact_parameters ||
                               request.scope.has_customers();
        if (!query.tables.empty())
            add_all(query.warnings, TRY(catalog_->name_doubts(explain ? explain->text : request.sql, is_stored)));
        if (request.is_for_change) add_all(query.warnings, query.doubts_in_change);
        if (query.tables.size() == 1) identify(request, query.tables[0]);
        TRY(catalog_->add_tables(query.tables, !explain || !explain->lists_columns,
                                 explain ? explain->text : request.sql));
        std::vector<store::Value> parameters;
        for (const OwnedValue& value : request.parameters)
            parameters.push_back(borrow(value));
        if (query.written_parameters != 0 && query.written_parameters != parameters.size())
            return make_error(Errc::invalid_argument, "the statement has ", query.written_parameters,
                              " parameters, but ", parameters.size(), " values were given");
        if (query.written_parameters != 0) parameters.resize(sql::parameter_count(query.sql));
        if (const Status meant = refuse_doubts(SqlUse::query, query.warnings); refuses_doubts && !meant) {
            const auto columns = compile_query(*reader_, query.sql, parameters);  // its error says more
            return columns ? meant.error() : in_text_of(query, columns.error());
        }
        if (explain && explain->lists_columns) {
            const auto columns = compile_query(*reader_, query.sql, parameters);
            if (!columns) return in_text_of(query, columns.error());
            std::vector<QueryColumn> listed = columns_of(columns.value(), query.column_types);
            std::vector<std::string> exact;
            if (request.sql.starts_with(describe_exactly))
                exact = TRY(sql::exact_column_types(explain->text, [this](auto name) { return catalog_->find(name); }));
            for (std::size_t i = 0; i < std::min(listed.size(), exact.size()); ++i)
                if (!exact[i].empty()) listed[i].type = exact_type(exact[i]);
            return answer_columns(listed, query.warnings);
        }
        const std::optional<std::string> by_members = TRY(catalog_->look_up_members(query.sql));
        std::optional<sql::Pushdown> pushed;
        std::vector<std::string> slower;
        if (pushes_down_) pushed = TRY(catalog_->push_down(query, parameters, {.notes = explain ? &slower : nullptr}));
        const std::function<Status()> prepare = catalog_->take_preparation();
        // A join that scans once for each row costs more than any pushdown saves.
        if (by_members && pushed && pushed->misses_join_key) pushed.reset();
        // Before it runs, because without the files it may run out of time.
        for (std::size_t i = 0; pushed && !explain && i < pushed->scans.size(); ++i)
            for (const sql::PushedScan* scan : pushed->scans[i].with_those_below())
                if (const record::StreamPtr stream = catalog_->stream_named(scan->stream);
                    stream && scan->reads_stream() && !scan->reads_table)
                    channel_.send(scan_frame(stream->id, searches_text(*scan)));
        const std::string& first_sql = pushed ? pushed->sql : by_members ? *by_members : query.sql;
        const bool is_changed = by_members || pushed;
        std::vector<store::Value> first_parameters = parameters;
        if (pushed) first_parameters.resize(sql::parameter_count(first_sql));
        TRY(catalog_->keep_joined_views(first_sql, first_parameters));
        ChannelSink sink(channel_, query.column_types,
                         std::span(query.buckets).first(request.wants_buckets ? query.buckets.size() : 0));
        store::ReadLimits read_limits{
            .deadline_us = deadline_us, .rows_max = request.rows_max, .series_rows_max = request.series_rows_max};
        if (explain) {
            read_limits.deadline_us = std::min(deadline_us, clock_.monotonic_us() + explain_us_max);
            auto lines = explain_query(*reader_, first_sql, first_parameters, read_limits, notes);
            if (!lines && is_changed) lines = explain_query(*reader_, query.sql, parameters, read_limits, notes);
            if (!lines) return in_text_of(query, std::move(lines).error());
            lines.value().insert(lines.value().end(), slower.begin(), slower.end());
            return answer_lines(lines.value());
        }
        if (request.extends_timeout) read_limits.long_result_us = limits::sql_long_result_ms * 1000;
        store::ReadLimits first_limits = read_limits;
        if (pushed) first_limits.prepare = prepare;
        auto ran = reader_->run(first_sql, first_parameters, first_limits, sink);
        // Only the user's own statement says whether it fails, and where. After SQLite ran out of memory its temporary
        // tables are gone.
        const auto may_repeat = [&] {
            return !ran && ((pushed && pushed->keeps_order) || !sink.has_rows()) &&
                   ran.error().code != Errc::deadline && ran.error().code != Errc::too_large;
        };
        const Statement statement{query, parameters, by_members};
        std::optional<sql::Pushdown> last = pushed;
        while (last && options_after(*last) && may_repeat())
            TRY(run_simpler_plan(statement, last, read_limits, sink, ran));
        const bool is_merged = ran && last && last->is_merged;
        if (pushed && by_members && may_repeat()) ran = reader_->run(*by_members, parameters, read_limits, sink);
        if (is_changed && may_repeat()) ran = reader_->run(query.sql, parameters, read_limits, sink);
        if (!ran && ran.error().reason == Reason::out_of_memory) return out_of_query_memory();
        if (!ran && ran.error().reason == Reason::malformed_json)
            return with_reason(
                Reason::malformed_json,
                {ran.error().code,
                 "malformed JSON: a JSON operator or function was given text that is not JSON. To get NULL for "
                 "such rows, test the text first, as in "
                 "CASE WHEN json_valid(log) THEN log::json ->> 'level' END"});
        if (!ran) return in_text_of(query, std::move(ran).error());
        TRY(Status(sink.fault()));
        Warnings of_values = reader_->warnings();
        add_all(query.warnings, catalog_->cut_warnings());  // before the statements below scan other times
        if (is_merged && !of_values.empty())
            if (std::optional<Warnings> own = unmerged_warnings(statement, read_limits)) of_values = std::move(*own);
        add_all(of_values, catalog_->sample_doubts(query, of_values, {.deadline_us = deadline_us}));
        // Half of the remaining time is left for the change itself.
        if (request.is_for_change)
            add_all(of_values, catalog_->key_doubts(query, {.deadline_us = (clock_.monotonic_us() + deadline_us) / 2}));
        if (refuses_doubts) TRY(refuse_doubts(SqlUse::query, of_values));
        sink.finish();
        const std::int64_t now_us = clock_.monotonic_us();
        if (request.wants_near_misses && !request.scope.has_customers())
            add_all(query.warnings,
                    catalog_->near_misses(query, request.time_zone,
                                          now_us + std::min((deadline_us - now_us) / 2, near_misses_us_max)));
        Done done{catalog_->applied(), ran.value(), TRY(catalog_->unknown_members(query.members, request.sql))};
        done.warnings.insert(done.warnings.end(), query.warnings.begin(), query.warnings.end());
        done.warnings.insert(done.warnings.end(), of_values.begin(), of_values.end());
        add_all(done.warnings, of_bindings);
        add_all(done.warnings, TRY(catalog_->unread_members(query.bare_columns)));
        // Served queries skip this check, because one customer's values would cause a doubt for all other customers.
        if (!request.has_exact_parameters)
            add_all(done.warnings, catalog_->numbers_in_text(query.ordered_texts, {.deadline_us = deadline_us}));
        return done;
    }

    Channel channel_;
    std::string shard_dir_;
    os::RealClock clock_;
    std::unique_ptr<os::Disk> disk_;
    std::optional<os::TaskPool> scan_threads_;
    std::vector<std::string> identities_;     // for the summary of the last query
    std::unique_ptr<HandedFile> spill_file_;  // may be null
    store::SpillSpace spill_{nullptr, 0};
    std::unique_ptr<store::Reader> reader_;
    std::unique_ptr<CatalogReader> catalog_;  // refers to reader_
    bool pushes_down_ = true;                 // the next query
    store::QueryClock query_clock_;
};

}  // namespace

int worker_main(int fd, const std::string& shard_dir) {
    os::begin_heap();
    std::set_new_handler([] { ::_exit(exit_out_of_memory); });
    const int code = QueryWorker(fd, shard_dir).serve();
    // Not a return through main: the watching thread must not see statics go.
    std::fflush(nullptr);
    ::_exit(code);
}

}  // namespace weir::query
