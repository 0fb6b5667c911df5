#include "cli/produce/produce.h"

#include "base/encodings.h"
#include "cli/client/pipe.h"
#include "cli/detail/json.h"
#include "cli/produce/declare.h"
#include "os/clock.h"

#include <algorithm>
#include <array>
#include <deque>
#include <map>
#include <optional>
#include <poll.h>
#include <unistd.h>

namespace weir::cli {
namespace {

constexpr std::int64_t linger_ms = 20;  // a live pipe's lines wait this long for company
constexpr std::int64_t connect_timeout_ms = 5'000;
// silence with requests on their way: the connection is taken for lost
constexpr std::int64_t answer_timeout_ms = 60'000;
constexpr std::int64_t backoff_first_ms = 100;
constexpr std::int64_t backoff_max_ms = 2'000;
constexpr std::int64_t retry_after_default_ms = 1'000;
constexpr std::int64_t retry_after_max_ms = 30'000;
constexpr std::int64_t progress_every_ms = 200;
constexpr std::int64_t stop_grace_ms = 5'000;            // for the answers that are still coming after Ctrl-C
constexpr std::int64_t key_trusted_ms = 23 * 3'600'000;  // the server remembers an Idempotency-Key for 24 hours
constexpr std::int64_t rejections_shown_max = 10;
constexpr std::size_t warning_codes_max = 32;
// What --rate may have been late with and makes up for: more would be a burst behind a pause.
constexpr std::int64_t rate_late_us_max = 100'000;
constexpr double batches_per_s_least = 10;  // of --rate: so that it is no rate of bursts

struct Request : LineBatch {
    std::uint64_t number = 0;     // order of the input
    bool in_doubt = false;        // sent once with its fate unknown: it may be stored, whatever a later answer says
    std::int64_t sent_at_ms = 0;  // wall time of the last attempt, or of the first one that is in doubt
    bool is_running = false;      // the last answer said that an earlier attempt is being stored
};

struct ProduceReport {
    std::int64_t accepted = 0;
    std::int64_t duplicates = 0;
    std::int64_t rejected = 0;
    std::int64_t lines = 0;  // events sent and answered, and lines that could not be sent
    std::int64_t bytes = 0;  // of their lines
    std::int64_t batches = 0;
    std::int64_t unsent = 0;    // events that were read and are not known to be stored
    std::string applied_index;  // pass it to `weir sql --min-index` to read what was written
    std::map<std::string, std::int64_t> rejected_by_reason;
    std::int64_t rejected_unlisted = 0;  // rejected beyond the lists of the answers, whose reasons are not known here
    std::map<std::string, std::int64_t> warnings;  // stored events by code; 0: the warning is about the stream
    std::int64_t resent_batches = 0;
    std::int64_t out_of_order = 0;  // requests stored before one that was sent earlier
};

std::string report_document(const ProduceReport& report, bool is_dry_run) {
    Json out = {{"accepted", report.accepted},
                {"duplicates", report.duplicates},
                {"rejected", report.rejected},
                {"lines", report.lines},
                {"bytes", report.bytes},
                {"batches", report.batches},
                {"applied_index", report.applied_index},
                {"rejected_by_reason", report.rejected_by_reason},
                {"rejected_unlisted", report.rejected_unlisted},
                {"unsent", report.unsent},
                {"resent_batches", report.resent_batches},
                {"out_of_order", report.out_of_order}};
    if (!report.warnings.empty()) out["warnings"] = report.warnings;
    if (is_dry_run) out["dry_run"] = true;
    return to_text(out);
}

class Producer {
  public:
    Producer(const Console& console, ServerChoice server, EventInput input, const ProduceOptions& options)
        : console_(console), server_(std::move(server)), options_(options), input_(std::move(input)) {
        path_ =
            concat("/v1/streams/", percent_encoded(options.stream), "/events", options.dry_run ? "?dry_run=true" : "");
        // Over lines that somebody types it would only be in the way.
        shows_progress_ = console.err_is_terminal && isatty(input_.fd()) == 0;
        batch_lines_ = options.batch_lines;
        if (options.events_per_s > 0) {
            const double most = std::max(1.0, options.events_per_s / batches_per_s_least);
            batch_lines_ = static_cast<std::int64_t>(std::min(static_cast<double>(batch_lines_), most));
        }
    }

    Exit run();

  private:
    std::int64_t now_us() { return console_.clock->monotonic_us(); }
    std::int64_t now_ms() { return now_us() / 1000; }
    bool is_connected() const { return pipe_.has_value(); }
    bool has_unanswered() const { return !waiting_.empty() || !sent_.empty() || !refused_.empty(); }
    bool may_write();
    bool wants_input() const {
        return !stopping_ && !input_error_ && !input_done_ && waiting_.size() < options_.in_flight;
    }

    void say(const std::string& text) const;  // while the progress may be on the screen
    void take_input(bool take_less);
    void read_input();
    Status connect_if_due();
    void write_ahead();
    void read_answers();
    void on_answer(PipeAnswer& answer);
    void stop();
    void count(Request& request, const PipeAnswer& answer);
    void count_warnings(const Json& warnings);
    void refuse(Request request, const PipeAnswer& answer, bool fate_unknown);
    void count_missing(const Request& request);
    void hinder(Exit exit, std::string why);
    void connection_lost(const std::string& why);
    void leave_connection(std::int64_t wait_ms);
    void wait_for_something();
    void show_progress();
    void say_missing() const;
    Exit finish();

    const Console& console_;
    ServerChoice server_;
    const ProduceOptions& options_;
    EventInput input_;
    std::string path_;
    const std::string key_prefix_ = concat("produce-", os::random_u64(), '-', os::random_u64(), '-');

    // A request is in exactly one of these, each in the input's order.
    std::deque<Request> waiting_;  // not written; the front one perhaps in part (written_)
    std::deque<Request> sent_;     // written, answer to come
    std::deque<Request> refused_;  // answered "later"
    std::size_t written_ = 0;
    std::uint64_t next_number_ = 0;
    std::int64_t batch_lines_ = 0;
    std::int64_t send_at_us_ = 0;  // of --rate: the next request

    std::optional<Pipe> pipe_;
    AnswerParser answers_;
    bool was_connected_ = false;
    std::int64_t connect_at_ms_ = 0;
    std::int64_t backoff_ms_ = backoff_first_ms;
    std::int64_t resume_at_ms_ = 0;  // Retry-After
    std::int64_t progress_ms_ = 0;   // last answer that settled a request
    std::int64_t heard_ms_ = 0;      // last byte from the server

    bool input_done_ = false;
    bool stopping_ = false;
    std::int64_t stop_at_ms_ = 0;
    std::optional<Problem> gave_up_;
    // What keeps the next request from being stored, and what it would be as an end. Empty: nothing.
    std::string hindrance_;
    Exit hindered_as_ = Exit::failed;
    std::optional<Problem> refusal_;  // the first that waiting does not help
    std::optional<std::string> input_error_;

    ProduceReport report_;
    std::string created_;        // of the answer that created the stream
    std::int64_t in_doubt_ = 0;  // of report_.unsent: events that may be stored
    std::int64_t rejections_shown_ = 0;
    std::int64_t start_ms_ = 0;
    std::int64_t shown_ms_ = 0;
    bool shows_progress_ = false;
    bool progress_on_screen_ = false;
};

void Producer::say(const std::string& text) const {
    if (progress_on_screen_) std::fputs("\r\033[K", console_.err);
    console_.say(text);
}

void Producer::take_input(bool take_less) {
    while (waiting_.size() < options_.in_flight) {
        Result<std::optional<LineBatch>> taken = input_.take(batch_lines_, options_.batch_bytes, take_less);
        for (const std::string& note : input_.take_notes())
            say(printable(note));
        if (!taken) {
            input_error_ = taken.error().detail;
            continue;  // what came before the error
        }
        std::optional<LineBatch>& batch = taken.value();
        if (!batch) {
            input_done_ = input_.is_at_end();
            return;
        }
        waiting_.push_back({std::move(*batch), next_number_++});
    }
}

void Producer::read_input() {
    // One read can hold many batches. They go first, or the input would pile up in memory.
    take_input(false);
    if (!wants_input()) return;
    if (const Status read = input_.read_some(); !read) input_error_ = read.error().detail;
    take_input(input_error_.has_value());
}

Status Producer::connect_if_due() {
    if (is_connected() || waiting_.empty() || now_ms() < connect_at_ms_) return {};
    Result<Pipe> made = Pipe::connect(server_.address, connect_timeout_ms);
    for (std::size_t left = server_.address.others.size(); !made && left > 0; --left) {
        server_.address.turn_to_next();
        made = Pipe::connect(server_.address, connect_timeout_ms);
    }
    if (!made) {
        connect_at_ms_ = now_ms() + backoff_ms_;
        backoff_ms_ = std::min(backoff_ms_ * 2, backoff_max_ms);
        return std::move(made).error();
    }
    pipe_.emplace(std::move(made).value());
    answers_.reset();
    written_ = 0;
    was_connected_ = true;
    heard_ms_ = now_ms();
    // It is reached: --rate may take its time again. A proxy is also while the node behind it is away, and that is no
    // progress.
    if (hindered_as_ == Exit::unreachable && now_ms() >= resume_at_ms_) hindrance_.clear();
    return {};
}

bool Producer::may_write() {
    if (!is_connected() || waiting_.empty()) return false;
    if (written_ > 0) return true;  // a request once begun is finished: what follows half of one cannot be understood
    return !stopping_ && refused_.empty() && sent_.size() < options_.in_flight && now_ms() >= resume_at_ms_ &&
           now_us() >= send_at_us_;
}

void Producer::write_ahead() {
    while (may_write()) {
        Request& front = waiting_.front();
        if (written_ == 0 && !front.in_doubt) front.sent_at_ms = console_.clock->wall_ms();
        if (written_ == 0 && console_.clock->wall_ms() - front.sent_at_ms > key_trusted_ms) {
            gave_up_ = Problem{Exit::failed, 0, "",
                               concat("line ", front.lines.empty() ? 0 : front.lines[0],
                                      " has had no answer for 23 hours, so sending it again could store it twice. "
                                      "Check which events the stream has, and send the rest")};
            return;
        }
        std::string head = request_head(server_, path_, "application/x-ndjson", front.body.size());
        head.insert(head.size() - 2, concat("Idempotency-Key: ", key_prefix_, front.number, "\r\n"));
        const std::size_t of_head = std::min(written_, head.size());
        const Result<std::size_t> taken = pipe_->write(std::string_view(head).substr(of_head),
                                                       std::string_view(front.body).substr(written_ - of_head));
        if (!taken) {
            // The server may have said why before it hung up: its answer is read first.
            hinder(Exit::unreachable, taken.error().detail);
            read_answers();
            if (is_connected()) connection_lost(taken.error().detail);
            return;
        }
        if (taken.value() == 0) return;
        written_ += taken.value();
        if (written_ < head.size() + front.body.size()) continue;
        if (sent_.empty()) heard_ms_ = now_ms();
        if (options_.events_per_s > 0) {
            send_at_us_ =
                std::max(send_at_us_, now_us() - rate_late_us_max) +
                static_cast<std::int64_t>(static_cast<double>(front.lines.size()) * 1e6 / options_.events_per_s);
        }
        sent_.push_back(std::move(waiting_.front()));
        waiting_.pop_front();
        written_ = 0;
    }
}

void Producer::read_answers() {
    for (;;) {
        const Result<bool> got = pipe_->read_into(answers_);
        if (got && got.value()) heard_ms_ = now_ms();
        for (;;) {
            PipeAnswer answer;
            const Result<bool> whole = answers_.next(answer);
            if (!whole) {
                gave_up_ = Problem{Exit::failed, 0, "", server_.address.text() + ": " + whole.error().detail};
                return;
            }
            if (!whole.value()) break;
            on_answer(answer);
            if (gave_up_ || !is_connected()) return;
        }
        if (!got) return connection_lost(got.error().detail);
        if (!got.value()) return;
    }
}

void Producer::on_answer(PipeAnswer& answer) {
    if (sent_.empty()) {
        // An answer to a request that is not whole yet (413, 408): it is the front one's.
        if (written_ == 0) {
            hinder(Exit::failed, "the server sent a response without a request");
            return leave_connection(backoff_ms_);
        }
        sent_.push_back(waiting_.front());
        waiting_.pop_front();
        written_ = 0;
        answer.closes = true;
    }
    Request request = std::move(sent_.front());
    sent_.pop_front();
    const bool closes = answer.closes;
    request.is_running = answer.status == 409 && member(parse_or_null(answer.body), "code") == "idempotency_key_in_use";
    if (answer.status == 503 || answer.status == 429 || answer.status == 408) {  // nothing was stored
        refuse(std::move(request), answer, false);
    } else if (request.is_running || answer.status == 504 || (answer.status == 502 && report_.batches > 0)) {
        refuse(std::move(request), answer, true);
    } else {
        count(request, answer);
    }
    // Nothing behind this answer was looked at. Why the server closes, the answer has said.
    const bool tries_next = !refused_.empty() && (sent_.empty() || closes) && !server_.address.others.empty();
    if (closes || tries_next) leave_connection(0);
    if (tries_next) server_.address.turn_to_next();
}

void Producer::count(Request& request, const PipeAnswer& answer) {
    const Json body = parse_or_null(answer.body);
    const bool has_counts =
        member(body, "accepted").is_number_integer() && member(body, "rejected").is_number_integer();
    if (!has_counts || (answer.status != 200 && answer.status != 400)) {
        // What else is on its way may be stored, or refused as well: that is heard before the end.
        if (!refusal_)
            refusal_ = answer.status < 300 ? not_weir(server_.address, answer) : problem_of(server_.address, answer);
        request.in_doubt = request.in_doubt || answer.status < 400 || answer.status >= 500;
        count_missing(request);
        stop();
        return;
    }
    const std::int64_t rejected = integer_of(member(body, "rejected"));
    report_.accepted += integer_of(member(body, "accepted"));
    report_.duplicates += integer_of(member(body, "duplicates"));
    report_.rejected += rejected;
    report_.lines += std::ssize(request.lines);
    report_.bytes += std::ssize(request.body);
    report_.batches += 1;
    if (!std::ranges::all_of(refused_, &Request::is_running)) report_.out_of_order += 1;
    if (member(body, "applied_index").is_string()) report_.applied_index = string_of(member(body, "applied_index"));
    const Json& errors = member(body, "errors");
    const std::int64_t listed = errors.is_array() ? std::ssize(errors) : 0;
    for (std::int64_t i = 0; i < listed; ++i) {
        const Json& error = errors[static_cast<std::size_t>(i)];
        const std::string reason = string_of(member(error, "code"));
        report_.rejected_by_reason[reason.empty() ? "unknown" : reason] += 1;
        if (rejections_shown_++ >= rejections_shown_max) continue;
        const auto index = static_cast<std::size_t>(integer_of(member(error, "index")));
        const std::int64_t line = index < request.lines.size() ? request.lines[index] : 0;
        say(concat(request.file.empty() ? "" : printable(request.file) + ", ", "line ", line, ": ", printable(reason),
                   ": ", printable(string_of(member(error, "message")))));
        if (rejections_shown_ == rejections_shown_max) say("(further rejected lines are only counted)");
    }
    report_.rejected_unlisted += std::max<std::int64_t>(0, rejected - listed);
    count_warnings(member(body, "warnings"));
    if (created_.empty()) created_ = answer.created;
    progress_ms_ = now_ms();
    backoff_ms_ = backoff_first_ms;
    if (refused_.empty()) hinder(Exit::failed, {});
}

// Each kind is shown when it first occurs, because a pipe may never end. The summary has the totals.
void Producer::count_warnings(const Json& warnings) {
    if (!warnings.is_array()) return;
    for (const Json& warning : warnings) {
        const std::string code = string_of(member(warning, "code"));
        if (code == "not_utf8") continue;  // the reader of the input says it, with this command's option
        if (report_.warnings.size() == warning_codes_max && !report_.warnings.contains(code)) continue;
        const auto [known, is_new] = report_.warnings.try_emplace(code, 0);
        known->second += integer_of(member(warning, "count"));
        if (is_new) say(concat("warning: ", printable(code), ": ", printable(string_of(member(warning, "message")))));
    }
}

void Producer::refuse(Request request, const PipeAnswer& answer, bool fate_unknown) {
    std::int64_t wait_ms = answer.retry_after_s >= 0 ? answer.retry_after_s * 1000 : retry_after_default_ms;
    wait_ms = std::clamp<std::int64_t>(wait_ms, 0, retry_after_max_ms);
    resume_at_ms_ = std::max(resume_at_ms_, now_ms() + wait_ms);
    Problem problem = problem_of(server_.address, answer);
    hinder(problem.exit, std::move(problem.detail));
    report_.resent_batches += 1;
    request.in_doubt = request.in_doubt || fate_unknown;
    refused_.push_back(std::move(request));
}

void Producer::count_missing(const Request& request) {
    report_.unsent += std::ssize(request.lines);
    if (request.in_doubt) in_doubt_ += std::ssize(request.lines);
}

void Producer::hinder(Exit exit, std::string why) {
    hindered_as_ = exit;
    hindrance_ = std::move(why);
}

void Producer::connection_lost(const std::string& why) {
    // One that had nothing on it is no loss, and what a server said before it still holds.
    if (!sent_.empty() || written_ > 0) hinder(Exit::unreachable, why);
    for (Request& request : sent_)
        request.in_doubt = true;
    leave_connection(backoff_ms_);
    server_.address.turn_to_next();
    backoff_ms_ = std::min(backoff_ms_ * 2, backoff_max_ms);
}

// Everything that is not settled is to be sent again, in order.
void Producer::leave_connection(std::int64_t wait_ms) {
    pipe_.reset();
    report_.resent_batches += std::ssize(sent_);
    for (std::deque<Request>* part : {&sent_, &refused_}) {
        for (Request& request : *part)
            waiting_.push_back(std::move(request));
        part->clear();
    }
    std::ranges::sort(waiting_, {}, &Request::number);
    written_ = 0;
    connect_at_ms_ = now_ms() + wait_ms;
}

// Nothing new is sent; the answers that are still coming have a while.
void Producer::stop() {
    if (stopping_) return;
    stopping_ = true;
    stop_at_ms_ = now_ms() + stop_grace_ms;
}

void Producer::wait_for_something() {
    std::array<pollfd, 3> fds{};
    const std::int64_t now = now_ms();
    std::int64_t until = now + 1000;
    const bool reads = wants_input();
    fds[0] = {reads && !input_.has_buffered() ? input_.fd() : -1, POLLIN, 0};
    fds[1] = {is_connected() ? pipe_->fd() : -1, POLLIN, 0};
    if (may_write()) fds[1].events |= POLLOUT;
    fds[2] = {stopping_ ? -1 : options_.stop_fd, POLLIN, 0};
    if (reads) until = std::min(until, now + (input_.has_buffered() ? 0 : linger_ms));
    if (!waiting_.empty() && !is_connected()) until = std::min(until, connect_at_ms_);
    if (is_connected() && sent_.empty() && !waiting_.empty() && resume_at_ms_ > now) {
        until = std::min(until, resume_at_ms_);
    }
    if (is_connected() && !waiting_.empty() && send_at_us_ > now * 1000) {
        until = std::min(until, send_at_us_ / 1000 + 1);
    }
    if (shows_progress_) until = std::min(until, now + progress_every_ms);
    ::poll(fds.data(), fds.size(), static_cast<int>(std::max<std::int64_t>(0, until - now)));

    if (fds[2].revents != 0) stop();
    if (is_connected() && (fds[1].revents & (POLLIN | POLLHUP | POLLERR)) != 0) read_answers();
    if (gave_up_) return;
    if (reads && (input_.has_buffered() || fds[0].revents != 0)) {
        read_input();
    } else if (reads) {
        take_input(true);  // the pipe is quiet: what is there goes now
    }
}

void Producer::show_progress() {
    const std::int64_t now = now_ms();
    if (!shows_progress_ || now - shown_ms_ < progress_every_ms) return;
    shown_ms_ = now;
    progress_on_screen_ = true;
    std::string line;
    if (input_.bytes_total() > 0) {
        // What was read, as far as its lines are answered: a small file is read at once.
        const double read = static_cast<double>(input_.bytes_read()) / static_cast<double>(input_.bytes_total());
        const double answered =
            static_cast<double>(report_.bytes) / static_cast<double>(std::max<std::int64_t>(1, input_.bytes_made()));
        const auto percent = static_cast<std::int64_t>(std::min(1.0, read * answered) * 100);  // a file may grow
        constexpr std::int64_t cells = 10;
        const auto filled = static_cast<std::size_t>(percent * cells / 100);
        line += concat("[", std::string(filled, '#'), std::string(cells - filled, '-'), "] ", percent, " %  ");
    }
    const double seconds = std::max(0.001, static_cast<double>(now - start_ms_) / 1000);
    line += concat(people_count(report_.lines), " events  ", people_bytes(static_cast<double>(report_.bytes)), "  ",
                   people_count(static_cast<std::int64_t>(static_cast<double>(report_.lines) / seconds)), " ev/s");
    if (report_.duplicates > 0) line += "  " + people_count_of(report_.duplicates, "duplicate");
    if (report_.rejected > 0) line += "  " + people_count(report_.rejected) + " rejected";
    if (!is_connected() && was_connected_) line += "  reconnecting";
    if (!hindrance_.empty()) line += "  waiting: " + printable(hindrance_);
    // One that wraps would stay, and the next stand below it. In the last column \033[K takes what stands there.
    line = concat("\r", beginning_within(line, console_.columns() - 1), "\033[K");
    std::fputs(line.c_str(), console_.err);
    std::fflush(console_.err);
}

Exit Producer::run() {
    start_ms_ = progress_ms_ = now_ms();
    while (!gave_up_) {
        if (input_.has_buffered() && wants_input()) read_input();
        // Everything on its way is answered: what was refused goes first again.
        if (sent_.empty() && !refused_.empty() && written_ == 0) {
            waiting_.insert(waiting_.begin(), std::make_move_iterator(refused_.begin()),
                            std::make_move_iterator(refused_.end()));
            refused_.clear();
        }
        if ((input_done_ || input_error_) && !has_unanswered()) break;
        if (stopping_ && ((sent_.empty() && written_ == 0) || now_ms() > stop_at_ms_)) break;
        // Nothing to be slow with; or --rate alone holds the next request back.
        const bool holds_back = sent_.empty() && written_ == 0 && hindrance_.empty();
        if (!has_unanswered() || holds_back) progress_ms_ = now_ms();
        if (now_ms() - progress_ms_ > options_.retry_for_ms && !(sent_.size() > 0 && is_connected())) {
            gave_up_ =
                Problem{hindered_as_, 0, "",
                        concat("no progress for ", people_duration_ms(static_cast<double>(options_.retry_for_ms)), ": ",
                               hindrance_.empty() ? "the server has stopped reading" : hindrance_)};
            break;
        }
        if (const Status connected = connect_if_due(); !connected) {
            hinder(Exit::unreachable, connected.error().detail);
            if (!was_connected_) {
                gave_up_ = cannot_reach(server_.address, hindrance_);
                break;
            }
        }
        if (is_connected()) write_ahead();
        if (gave_up_) break;
        wait_for_something();
        if (!gave_up_ && is_connected() && !sent_.empty() && now_ms() - heard_ms_ > answer_timeout_ms) {
            connection_lost("no answer for " + people_duration_ms(answer_timeout_ms));
        }
        show_progress();
    }
    if (progress_on_screen_) std::fputs("\r\033[K", console_.err);
    return finish();
}

void Producer::say_missing() const {
    const std::int64_t refused = report_.unsent - in_doubt_;
    const std::string at_least = input_done_ ? "  " : "  at least ";  // what the input still holds was never counted
    if (refused > 0)
        console_.say(at_least, people_count_of(refused, "event"), refused == 1 ? " was" : " were", " not stored");
    if (in_doubt_ > 0)
        console_.say("  ", people_count_of(in_doubt_, "event"), in_doubt_ == 1 ? " has" : " have",
                     " no answer, and may be stored");
}

Exit Producer::finish() {
    for (Request& request : sent_)
        request.in_doubt = true;
    for (const std::deque<Request>* part : {&waiting_, &sent_, &refused_}) {
        for (const Request& request : *part)
            count_missing(request);
    }
    if (refusal_) gave_up_ = Problem{refusal_->exit, 0, "", refusal_->detail};
    for (const auto& [reason, left] : input_.left_out()) {
        report_.rejected += left.count;
        report_.lines += left.count;
        report_.rejected_by_reason[reason] += left.count;
        console_.say("line ", left.first_line, ": ", reason, ": ", left.why);
    }
    const double seconds = std::max(0.001, static_cast<double>(now_ms() - start_ms_) / 1000);
    if (report_.lines > 0 || !(gave_up_ || input_error_)) {
        console_.say(options_.dry_run ? "dry run, nothing was stored: " : "", people_count(report_.accepted),
                     " accepted, ", people_count_of(report_.duplicates, "duplicate"), ", ",
                     people_count(report_.rejected), " rejected: ", people_count_of(report_.lines, "event"), ", ",
                     people_bytes(static_cast<double>(report_.bytes)), " in ", people_duration_ms(seconds * 1000), " (",
                     people_count(static_cast<std::int64_t>(static_cast<double>(report_.lines) / seconds)), " ev/s)");
    }
    for (const auto& [reason, count] : report_.rejected_by_reason) {
        console_.say("  ", people_count(count), " ", printable(reason));
    }
    if (report_.rejected_unlisted > 0) {
        console_.say("  ", people_count(report_.rejected_unlisted), " more, reasons not listed here",
                     options_.dry_run ? ""
                                      : "; see: weir sql 'SELECT reason, count(*) FROM \"" + options_.stream +
                                            "_dead_letters\" GROUP BY 1'");
    }
    for (const auto& [code, events] : report_.warnings) {
        if (events > 0) console_.say("  ", people_count(events), " accepted with the warning ", printable(code));
    }
    if (report_.accepted + report_.duplicates == 0 && report_.rejected_by_reason.contains("malformed_json"))
        console_.say("note: if the input is not JSON, name its format: --format csv, combined or raw");
    if (report_.out_of_order > 0 && !options_.dry_run) {
        console_.say("note: ", people_count_of(report_.out_of_order, "request"),
                     report_.out_of_order == 1 ? " was" : " were", " stored before one that was sent earlier");
    }
    if (!created_.empty()) tell_created(console_, options_.stream, created_);
    Exit exit = Exit::ok;
    const bool has_some = report_.accepted + report_.duplicates > 0;
    if (gave_up_ || input_error_) {
        if (input_error_) console_.error(*input_error_);
        if (gave_up_) console_.error(gave_up_->detail, gave_up_->next);
        say_missing();
        // A failure also when some of it arrived: what is missing is nowhere else to be seen, and who hears `partial`
        // goes on.
        exit = input_error_ ? Exit::failed : gave_up_->exit;
    } else if (stopping_) {
        console_.say("interrupted");
        say_missing();
        exit = Exit::interrupted;
    } else if (report_.rejected > 0) {
        exit = has_some ? Exit::partial : Exit::failed;
    }
    const std::string document = report_document(report_, options_.dry_run);
    if (options_.format == OutputFormat::csv)
        console_.write(format_csv(parse_object(document).value()));
    else if (options_.format != OutputFormat::table)
        console_.write(document + "\n");
    console_.flush();
    return exit;
}

}  // namespace

Exit run_produce(const Console& console, const ServerChoice& server, EventInput input, const ProduceOptions& options) {
    return Producer(console, server, std::move(input), options).run();
}

}  // namespace weir::cli
