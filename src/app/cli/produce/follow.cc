// `weir produce --follow`: sends the lines that are appended to files, each once, until it is stopped.
//
// One request is under way at a time. Before it is sent, its body and a new Idempotency-Key are synced to the state
// file, together with the position behind it. After a crash or a lost response the same request is sent again, and the
// server answers a repeated one from its memory.
//
// A position belongs to one stream of one cluster. At its start, it asks the server which those are now. The state of
// another cluster is set aside as state.CLUSTER, so that it is there when that cluster is named again.
//
// The state file:
//
//   a line of JSON     stream, cluster_id and stream_id if they are known, position (connect/follower.h);
//                      of a request without a response: key, sent_ms, file, crc
//   the rest           that request's body

#include "base/ascii.h"
#include "base/crc32c.h"
#include "base/encodings.h"
#include "base/limits.h"
#include "cli/detail/json.h"
#include "cli/produce/appended_events.h"
#include "cli/produce/declare.h"
#include "cli/produce/produce.h"
#include "cli/produce/stream_columns.h"
#include "connect/follower.h"
#include "intake/plan.h"
#include "os/clock.h"
#include "os/digest.h"
#include "os/real_disk.h"

#include <algorithm>
#include <cerrno>
#include <cstring>
#include <fcntl.h>
#include <filesystem>
#include <fnmatch.h>
#include <glob.h>
#include <memory>
#include <optional>
#include <set>
#include <sys/stat.h>
#include <system_error>
#include <utility>

namespace weir::cli {
namespace {

constexpr std::int64_t follow_look_every_ms = 200;
constexpr std::int64_t follow_retry_ms_max = 2'000, follow_retry_after_s_max = 30;
constexpr std::int64_t follow_answer_timeout_ms = 15'000;
constexpr std::int64_t key_remembered_ms = 24 * 3'600'000;
constexpr std::size_t state_bytes_max = 128 * limits::mib;
constexpr std::size_t notes_shown_max = 100;

struct FollowRequest {
    std::string key;  // "": there is none
    std::int64_t sent_ms = 0;
    std::string file, body;
    std::vector<std::int64_t> lines;  // of the events; not known after a restart
};

// Where the lines before a position are stored. Both are "" until a server has said it.
struct Destination {
    std::string cluster_id, stream_id;
    bool operator==(const Destination&) const = default;
};

bool is_named_by(const std::string& pattern, const std::string& path) {
    return pattern == path || ::fnmatch(pattern.c_str(), path.c_str(), FNM_PATHNAME | FNM_PERIOD) == 0;
}

// All files of the folders that the patterns name. Symbolic links are followed.
std::vector<adapters::StoredFile> files_beside(const std::vector<std::string>& patterns) {
    std::set<std::string> folders;
    for (const std::string& pattern : patterns) {
        folders.insert(pattern.substr(0, pattern.rfind('/') + 1));
        glob_t found{};
        if (::glob(pattern.substr(0, pattern.rfind('/') + 1).c_str(), 0, nullptr, &found) == 0)
            folders.insert(found.gl_pathv, found.gl_pathv + found.gl_pathc);
        ::globfree(&found);
    }
    std::vector<adapters::StoredFile> files;
    for (const std::string& folder : folders) {
        std::error_code failure;
        for (std::filesystem::directory_iterator at(folder, failure), end; !failure && at != end; at.increment(failure))
            if (auto file = adapters::describe_file(at->path().string())) files.push_back(std::move(*file));
    }
    return files;
}

Result<int> open_followed(const std::string& path) {
    const int descriptor = ::open(path.c_str(), O_RDONLY | O_NONBLOCK | O_CLOEXEC);
    if (descriptor >= 0) return descriptor;
    const Errc code = errno == ENOENT ? Errc::not_found : errno == EACCES ? Errc::forbidden : Errc::io;
    return Error{code, concat("cannot read ", path, ": ", std::strerror(errno)), errno};
}

// The server could not be asked, or cannot answer now.
bool is_worth_retrying(const Client::Outcome& outcome) {
    const int status = outcome.answer.status;
    return !outcome.answered || status >= 500 || status == 408 || status == 429 ||
           outcome.problem.code == "idempotency_key_in_use";
}

class Shipper {
  public:
    Shipper(const Console& console, const ServerChoice& server, const FollowOptions& options)
        : console_(console),
          options_(options),
          input_(options.input),
          client_(server),
          path_(options.state_dir + "/state") {
        client_.set_read_timeout_ms(follow_answer_timeout_ms);
    }

    Result<Exit> run() {
        TRY(load(path_));
        std::optional<connect::Follower> opened = TRY(connect::Follower::open(files(), position_));
        const bool has_position = !position_.empty();
        TRY(look(*opened));
        tell_start();
        if (has_position && !TRY(keeps_position(*opened))) {
            opened.emplace(TRY(connect::Follower::open(files(), position_)));
            TRY(look(*opened));
        }
        connect::Follower& follower = *opened;
        if (input_.format == EventFormat::csv) TRY(fetch_columns(follower));
        while (!is_stopped_ && !refusal_) {
            if (!request_.key.empty()) TRY(send(follower));
            if (is_stopped_ || refusal_) break;
            if (now_ms() - looked_ms_ >= follow_look_every_ms) TRY(look(follower));
            const bool has_more = TRY(
                follower.read(options_.batch_lines, [this](const connect::Appended& piece) { return take(piece); }));
            if (!request_.key.empty() || !has_more) TRY(save(follower));
            pause(has_more ? 0 : looked_ms_ + follow_look_every_ms - now_ms());
        }
        TRY(save(follower));
        console_.say(people_count(accepted_), " accepted, ", people_count_of(duplicates_, "duplicate"), ", ",
                     people_count(rejected_), " rejected");
        return refusal_ ? tell_problem(console_, *refusal_) : Exit::ok;
    }

  private:
    std::int64_t now_ms() const { return console_.clock->monotonic_us() / 1000; }

    bool is_wanted(const std::string& path) const {
        return std::ranges::any_of(options_.patterns, [&path](const auto& one) { return is_named_by(one, path); });
    }

    connect::FollowedFiles files() {
        return {.is_wanted = [this](const std::string& path) { return is_wanted(path); },
                .is_table = [this](const std::string&) { return input_.format == EventFormat::csv; },
                .open = open_followed,
                .unpack = unpack_file,
                .on_problem =
                    [this](const std::string& path, const std::string& why) {
                        console_.say("warning: " + printable(path + ": " + why));
                        return Status();
                    },
                .finished_events_bytes = input_.joins_lines ? finished_events_bytes : nullptr};
    }

    // Returns false if the server has another stream under this name. `position_` is then the one for that stream.
    Result<bool> keeps_position(connect::Follower& follower) {
        Client::Outcome outcome;
        while (!is_stopped_) {
            outcome = client_.get("/v1/streams/" + percent_encoded(options_.stream) + "/identity");
            if (!is_worth_retrying(outcome)) break;
            TRY(wait_for_server(follower, outcome.problem, outcome.answer.retry_after_s));
        }
        const Json answer = parse_or_null(outcome.answer.body);
        const Destination now{string_of(member(answer, "cluster_id")), string_of(member(answer, "stream_id"))};
        // If the server refuses the key, the first request will show that.
        if (!outcome.ok() || now.cluster_id.empty() || !is_word_with(now.cluster_id, "")) return true;
        const bool is_same_cluster = destination_.cluster_id.empty() || destination_.cluster_id == now.cluster_id;
        if (!is_same_cluster) {
            TRY(save(follower));
            TRY(os::replace_file(*disk_, concat(path_, ".", destination_.cluster_id), state_text(position_)));
            TRY(load(concat(path_, ".", now.cluster_id)));
            console_.say("this is another server than last time, with a position of its own");
        }
        const bool is_known = !destination_.stream_id.empty();
        const bool is_other = is_known && destination_.stream_id != now.stream_id;
        const bool begins_again = now.stream_id.empty() || (is_other && member(answer, "renamed") != true);
        if (begins_again && is_known)
            console_.say("the stream that had these lines is gone; the files are sent from their start");
        else if (is_other)
            console_.say("another stream has taken this name by SWAP or RENAME; it gets the lines from here on");
        if (begins_again) {
            position_.clear();
            request_ = {};
        }
        destination_ = now;
        if (is_same_cluster && !begins_again) return true;
        TRY(write_state(position_));
        return false;
    }

    // While it runs, it goes on with whichever stream has the name.
    void note_destination(const Answer& answer) {
        if (!answer.created.empty()) tell_created(console_, options_.stream, answer.created);
        const std::size_t slash = answer.stream.find('/');
        const Destination now{answer.stream.substr(0, slash), answer.stream.substr(slash + 1)};
        if (slash == std::string::npos || !is_word_with(now.cluster_id, "")) return;
        if (!destination_.stream_id.empty() && now != destination_)
            console_.say("note: another stream has this name now; it gets the lines from here on");
        destination_ = now;
    }

    void tell_start() const {
        const std::vector<adapters::StoredFile> listing = files_beside(options_.patterns);
        for (const std::string& pattern : options_.patterns)
            if (std::ranges::none_of(listing, [&pattern](const auto& file) { return is_named_by(pattern, file.path); }))
                console_.say("waiting for " + printable(pattern) + ": no such file yet, or its folder cannot be read");
        console_.say("following; the position is kept in " + printable(options_.state_dir));
    }

    Status look(connect::Follower& follower) {
        looked_ms_ = now_ms();
        return follower.look(files_beside(options_.patterns), looked_ms_);
    }

    void pause(std::int64_t ms) {
        if (is_stopped(options_.stop_fd, std::max<std::int64_t>(0, ms))) is_stopped_ = true;
    }

    // Files are still looked at and opened, so that rotation cannot take them away.
    Status wait_for_server(connect::Follower& follower, const Problem& problem, std::int64_t retry_after_s) {
        if (retry_ms_ == 0) console_.say(printable(problem.detail) + "; trying again until it works");
        retry_ms_ = std::clamp(retry_ms_ * 2, follow_look_every_ms, follow_retry_ms_max);
        const std::int64_t until_ms =
            now_ms() + std::max(retry_ms_, std::min(retry_after_s, follow_retry_after_s_max) * 1000);
        while (!is_stopped_ && now_ms() < until_ms) {
            pause(follow_look_every_ms);
            TRY(look(follower));
            TRY(save(follower));
        }
        return {};
    }

    Status fetch_columns(connect::Follower& follower) {
        while (!is_stopped_ && !refusal_) {
            Problem problem;
            if (auto columns = stream_columns(console_, client_, options_.stream, 0, problem)) {
                input_.columns = std::move(*columns);
                break;
            }
            if (problem.status == 0 || problem.status == 429 || problem.status >= 500)
                TRY(wait_for_server(follower, problem, 0));
            else
                refusal_ = problem;
        }
        return {};
    }

    Status take(const connect::Appended& piece) {
        Result<connect::AppendedEvents> read = appended_events(piece, input_);
        if (!read)
            return make_error(Errc::io, piece.path, ", from line ", piece.lines_before + 1, ": ", read.error().detail);
        connect::AppendedEvents& events = read.value();
        for (const std::string& note : events.notes)
            say_once(note, piece.path + ": " + note);
        rejected_ += events.left_out;
        if (events.left_out > 0) console_.say(printable(piece.path + ": " + events.why_left_out));
        if (events.lines.empty()) return {};
        request_ = {concat("follow-", os::random_u64(), '-', os::random_u64()), console_.clock->wall_ms(), piece.path,
                    std::move(events.events), std::move(events.lines)};
        return {};
    }

    void say_once(const std::string& kind, const std::string& text) {
        if (said_.size() < notes_shown_max && said_.insert(kind).second) console_.say(printable(text));
    }

    Status send(connect::Follower& follower) {
        const std::string path = "/v1/streams/" + percent_encoded(options_.stream) + "/events";
        while (!is_stopped_) {
            const Client::Outcome outcome =
                client_.post_once(path, std::string(intake::followed_log_content_type), request_.body, request_.key);
            const Json answer = parse_or_null(outcome.answer.body);
            if (outcome.answered && member(answer, "rejected").is_number_integer()) {
                count(answer);
                note_destination(outcome.answer);
                request_ = {};
                return {};
            }
            if (!is_worth_retrying(outcome)) {
                refusal_ = outcome.ok() ? not_weir(client_.choice().address, outcome.answer) : outcome.problem;
                return {};
            }
            if (!client_.choice().address.others.empty()) client_.turn_to_next_server();
            TRY(wait_for_server(follower, outcome.problem, outcome.answer.retry_after_s));
        }
        return {};
    }

    void count(const Json& answer) {
        if (std::exchange(retry_ms_, 0) > 0) console_.say("the server takes events again");
        if (console_.clock->wall_ms() - request_.sent_ms > key_remembered_ms)
            console_.say("warning: a request waited for more than 24 hours; its " +
                         people_count_of(std::ranges::count(request_.body, '\n'), "event") + " may be stored twice");
        accepted_ += integer_of(member(answer, "accepted"));
        duplicates_ += integer_of(member(answer, "duplicates"));
        const std::int64_t rejected = integer_of(member(answer, "rejected"));
        rejected_ += rejected;
        for (const Json& warning : member(answer, "warnings")) {
            const std::string code = string_of(member(warning, "code"));
            if (code == "not_utf8") continue;                 // take() has said it, with this command's option
            if (code != "no_event_id" && code != "no_dedup")  // nothing is resent without its key
                say_once(code, concat("warning: ", code, ": ", string_of(member(warning, "message"))));
        }
        const Json& errors = member(answer, "errors");
        if (!errors.is_array() || errors.empty()) return;
        const auto index = static_cast<std::size_t>(integer_of(member(errors[0], "index")));
        console_.say(printable(
            concat(request_.file, index < request_.lines.size() ? concat(", line ", request_.lines[index]) : "", ": ",
                   string_of(member(errors[0], "code")), ": ", string_of(member(errors[0], "message")),
                   rejected > 1 ? " (and " + people_count(rejected - 1) + " more rejected)" : "")));
    }

    Status load(const std::string& path) {
        position_.clear();
        request_ = {};
        destination_ = {};
        const Result<std::string> text = os::read_file(*disk_, path, state_bytes_max);
        if (!text) return text.error().code == Errc::not_found ? Status() : text.error();
        const std::size_t end = text.value().find('\n');
        const Json head = parse_or_null(text.value().substr(0, end));
        position_ = string_of(member(head, "position"));
        request_ = {string_of(member(head, "key")),
                    integer_of(member(head, "sent_ms")),
                    string_of(member(head, "file")),
                    text.value().substr(end + 1),
                    {}};
        saved_key_ = request_.key;
        saved_destination_ =
            destination_ = {string_of(member(head, "cluster_id")), string_of(member(head, "stream_id"))};
        if (integer_of(member(head, "crc"), -1) != crc32c(0, position_ + request_.body))
            return make_error(Errc::corrupt, path, " is damaged. Remove it to send the files again from their start");
        const std::string stream = string_of(member(head, "stream"));
        if (stream == options_.stream) return {};
        return make_error(Errc::invalid_argument, options_.state_dir, " has the position for the stream ", stream,
                          "; name another with --state");
    }

    Status save(const connect::Follower& follower) {
        std::string position = follower.position();
        if (position == position_ && request_.key == saved_key_ && destination_ == saved_destination_) return {};
        return write_state(std::move(position));
    }

    std::string state_text(const std::string& position) const {
        const Json head{{"stream", options_.stream},
                        {"position", position},
                        {"key", request_.key},
                        {"sent_ms", request_.sent_ms},
                        {"file", request_.file},
                        {"crc", crc32c(0, position + request_.body)},
                        {"cluster_id", destination_.cluster_id},
                        {"stream_id", destination_.stream_id}};
        return to_text(head) + '\n' + request_.body;
    }

    Status write_state(std::string position) {
        TRY(os::replace_file(*disk_, path_, state_text(position)));
        saved_destination_ = destination_;
        position_ = std::move(position);
        saved_key_ = request_.key;
        return {};
    }

    const Console& console_;
    const FollowOptions& options_;
    InputOptions input_;
    Client client_;
    const std::unique_ptr<os::Disk> disk_ = os::make_real_disk();
    const std::string path_;
    std::string position_, saved_key_;  // as in the state file
    Destination destination_, saved_destination_;
    FollowRequest request_;  // that has no response yet
    std::int64_t looked_ms_ = 0;
    std::int64_t retry_ms_ = 0;  // 0: the last request was answered
    bool is_stopped_ = false;
    std::optional<Problem> refusal_;
    std::int64_t accepted_ = 0, duplicates_ = 0, rejected_ = 0;
    std::set<std::string> said_;
};

Result<Exit> ship(const Console& console, const ServerChoice& server, const FollowOptions& options) {
    ::umask(0077);  // the state file holds lines of the log
    TRY(os::make_real_disk()->make_dirs(options.state_dir));
    const Result<os::DirLock> lock = os::DirLock::take(options.state_dir);
    if (!lock && lock.error().code == Errc::conflict)
        return make_error(Errc::conflict, "another weir produce --follow uses ", options.state_dir,
                          "; stop it, or name another folder with --state");
    if (!lock) return lock.error();
    return Shipper(console, server, options).run();
}

}  // namespace

std::string first_file_of(const std::vector<std::string>& patterns) {
    for (const std::string& given : patterns) {
        std::error_code failure;
        const std::string pattern = std::filesystem::absolute(given, failure).lexically_normal().string();
        for (const adapters::StoredFile& file : files_beside({pattern}))
            if (file.bytes > 0 && is_named_by(pattern, file.path)) return file.path;
    }
    return {};
}

Result<Exit> run_follow(const Console& console, const ServerChoice& server, FollowOptions options) {
    std::string all = options.stream;
    for (std::string& pattern : options.patterns) {
        std::error_code failure;
        const std::filesystem::file_status status = std::filesystem::status(pattern, failure);
        if (pattern.empty() || pattern == "-" || (exists(status) && !is_regular_file(status)))
            return make_error(Errc::invalid_argument, "--follow needs files, and \"", printable(pattern), "\" is none");
        pattern = std::filesystem::absolute(pattern, failure).lexically_normal().string();
        all += '\n' + pattern;
    }
    if (options.state_dir.empty()) {
        if (options.state_home.empty())
            return Error{Errc::invalid_argument, "HOME is not set; name a folder for the position with --state"};
        options.state_dir = concat(options.state_home, "/weir/follow/", options.stream, '-',
                                   os::hex_of(os::Sha256().of(all)).substr(0, 12));
    }
    const Result<Exit> exit = ship(console, server, options);
    return exit ? exit.value() : tell_problem(console, problem_of(exit.error()));
}

}  // namespace weir::cli
