#include "cli/produce/event_input.h"

#include "base/limits.h"
#include "base/text.h"
#include "cli/produce/binary_rows.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstring>
#include <deque>
#include <fcntl.h>
#include <poll.h>
#include <sys/stat.h>
#include <unistd.h>
#include <utility>
#include <zlib.h>
#include <zstd.h>

namespace weir::cli {
namespace {

constexpr std::size_t read_bytes = 256 * limits::kib;
constexpr std::size_t inflate_bytes = 256 * limits::kib;  // of output in one step: a bomb fills no more than this
static_assert(EventLines::event_bytes_max < limits::body_bytes_max);

enum class Packing : std::uint8_t { none, gzip, zstd };

// Told by the first bytes; nullopt: a pipe may still bring the others.
std::optional<Packing> packing_of(std::string_view first) {
    constexpr std::string_view gzip_mark = "\x1f\x8b", zstd_mark = "\x28\xb5\x2f\xfd";
    if (first.starts_with(gzip_mark)) return Packing::gzip;
    if (first.starts_with(zstd_mark)) return Packing::zstd;
    if (gzip_mark.starts_with(first) || zstd_mark.starts_with(first)) return std::nullopt;
    return Packing::none;
}

Error cannot_open(const std::string& path) {
    return Error{errno == ENOENT ? Errc::not_found : Errc::io, path + ": " + std::strerror(errno), errno};
}

// Its size; -1: stdin, or what is no regular file. A pipe is not opened for that: closed again, it would have lost its
// writer.
Result<std::int64_t> size_of(const std::string& path) {
    if (path == "-") return -1;
    struct stat facts {};
    if (::stat(path.c_str(), &facts) != 0 || ::access(path.c_str(), R_OK) != 0) return cannot_open(path);
    if (S_ISDIR(facts.st_mode)) return make_error(Errc::invalid_argument, path, " is a folder, not a file");
    return S_ISREG(facts.st_mode) ? facts.st_size : -1;
}

}  // namespace

struct EventInput::State {
    int fd = -1;
    std::string name;
    std::deque<std::string> to_come;  // files behind this one
    bool is_one_of_many = false;
    std::int64_t total = -1;
    std::int64_t read = 0;
    std::size_t made = 0;  // bytes of events, of the files before this one
    bool file_ended = false;
    bool has_text = false;  // of this file
    bool failed = false;

    // Compressed input.
    std::optional<Packing> packing;
    bool in_member = false;  // or frame
    bool has_zlib = false;
    z_stream zlib{};
    std::unique_ptr<ZSTD_DCtx, decltype(&ZSTD_freeDCtx)> zstd{nullptr, ZSTD_freeDCtx};
    std::string raw;  // read and not yet inflated
    std::size_t raw_at = 0;

    // A table in a regular file is read twice: first only to see that all of it is valid in its encoding. So a table
    // that is refused has stored nothing, and can be sent again.
    std::unique_ptr<State> trial;  // the first reading, until it ends
    std::optional<record::TextDecoder> trial_decoder;
    std::optional<off_t> own_start;  // of a trial, which leaves the descriptor's offset alone

    std::optional<BinaryRows> binary;
    std::string peeked;  // unpacked, and not read yet

    // Events.
    bool has_told_envelope = false;
    InputOptions options;
    EventLines lines;
    std::optional<FormatReader> format;
    std::map<std::string, LeftOut> left_out;
    std::vector<std::string> notes;

    State() = default;
    State(const State&) = delete;
    State& operator=(const State&) = delete;
    ~State() {
        if (has_zlib) inflateEnd(&zlib);
        if (fd > STDIN_FILENO) ::close(fd);
    }

    bool has_buffered() const { return raw_at < raw.size(); }
    bool is_unpacked() const { return file_ended && !has_buffered(); }
    // Every byte of this file was read.
    bool file_is_read() const { return is_unpacked() && peeked.empty(); }
    void begin_events();
    Status read_binary(std::string& text);
    void take_file(int descriptor, std::string path);
    void begin_trial();
    Status advance_trial();
    Status open_next();
    Status read_more();
    Status read_text(std::string& text);
    Status read_raw();
    Status unpack_some(std::string& text) { return packing == Packing::zstd ? unzstd_some(text) : inflate_some(text); }
    Status inflate_some(std::string& text);
    Status unzstd_some(std::string& text);
    Status understood(const Status& done);
};

EventInput::EventInput(std::unique_ptr<State> state) : state_(std::move(state)) {}
EventInput::EventInput(EventInput&&) noexcept = default;
EventInput::~EventInput() = default;

Result<EventInput> EventInput::open(const std::vector<std::string>& paths, const InputOptions& options) {
    auto state = std::make_unique<State>();
    state->options = options;
    state->is_one_of_many = paths.size() > 1;
    if (std::ranges::count(paths, "-") > 1) return Error{Errc::invalid_argument, "- (stdin) can be read only once"};
    state->total = 0;
    for (const std::string& path : paths) {
        const std::int64_t size = TRY(size_of(path));
        state->total = size < 0 || state->total < 0 ? -1 : state->total + size;
        state->to_come.push_back(path);
    }
    TRY(state->open_next());
    return EventInput(std::move(state));
}

EventInput EventInput::of_descriptor(int fd, std::string name, const InputOptions& options) {
    auto state = std::make_unique<State>();
    state->options = options;
    struct stat facts {};
    if (::fstat(fd, &facts) == 0 && S_ISREG(facts.st_mode)) state->total = facts.st_size;
    state->take_file(fd, std::move(name));
    return EventInput(std::move(state));
}

void EventInput::State::take_file(int descriptor, std::string path) {
    if (fd > STDIN_FILENO) ::close(fd);
    fd = descriptor;
    name = std::move(path);
    file_ended = has_text = in_member = false;
    packing.reset();
    raw.clear();
    raw_at = 0;
    binary.reset();
    made += lines.bytes_added();
    begin_events();
    begin_trial();
}

void EventInput::State::begin_trial() {
    trial.reset();
    struct stat facts {};
    if (options.format != EventFormat::csv || ::fstat(fd, &facts) != 0 || !S_ISREG(facts.st_mode)) return;
    trial = std::make_unique<State>();
    trial->fd = ::fcntl(fd, F_DUPFD_CLOEXEC, STDERR_FILENO + 1);
    trial->own_start = ::lseek(fd, 0, SEEK_CUR);
    trial_decoder = decoder_for(options);
}

// Does a part of the work, so that the caller can be stopped. Any other damage is left to the second reading, which
// gives the rows before it.
Status EventInput::State::advance_trial() {
    constexpr int reads_at_once = 64;
    std::string bytes, text;
    for (int i = 0; i < reads_at_once && trial && trial_decoder; ++i) {
        bytes.clear();
        text.clear();
        const bool is_readable =
            trial->read_text(bytes) &&
            (std::exchange(trial->has_text, trial->has_text || !bytes.empty()) || refuse_binary_format(bytes));
        const bool is_last = trial->is_unpacked();
        if (is_readable) TRY(is_last ? trial_decoder->finish(text, bytes) : trial_decoder->decode(bytes, text));
        if (is_last || !is_readable) trial.reset();
    }
    return {};
}

void EventInput::State::begin_events() {
    lines = {};
    format.emplace(options, lines, name);
}

void EventInput::change_options(const InputOptions& options) {
    state_->options = options;
    state_->begin_events();
}

Result<EventInput::Beginning> EventInput::peek(std::size_t bytes) {
    constexpr int quiet_ms = 1000;
    State& s = *state_;
    while (s.peeked.size() < bytes && !s.is_unpacked()) {
        pollfd input{s.fd, POLLIN, 0};
        if (!s.peeked.empty() && !s.has_buffered() && ::poll(&input, 1, quiet_ms) == 0) break;
        TRY(s.read_text(s.peeked));
    }
    TRY(prefixed(refuse_binary_format(s.peeked), s.name, ": "));
    if (s.options.format == EventFormat::csv) {
        std::string text;
        record::TextDecoder decoder = decoder_for(s.options);
        TRY(prefixed(s.is_unpacked() ? decoder.finish(text, s.peeked) : decoder.decode(s.peeked, text), s.name, ": "));
    }
    return Beginning{s.peeked, s.is_unpacked(), s.binary ? s.binary->types() : std::string()};
}

Status EventInput::State::read_binary(std::string& text) {
    if (!binary) {
        binary.emplace(TRY(BinaryRows::of_file(fd, options.format, options.sheet)));
        const std::vector<std::string> sheets = binary->sheets();
        if (sheets.size() > 1 && options.sheet.empty())
            notes.push_back(concat(name, ": only the sheet ", sheets[0], " is read; --sheet names another: ",
                                   join_with({sheets.begin() + 1, sheets.end()}, ", ")));
    }
    const std::int64_t before = binary->bytes_read();
    std::string rows = TRY(binary->next());
    read += binary->bytes_read() - before;
    file_ended = rows.empty();
    if (text.empty()) text.swap(rows);
    text += rows;
    for (const std::string& note : file_ended ? binary->notes() : std::vector<std::string>())
        notes.push_back(name + ": " + note);
    return {};
}

Status EventInput::State::open_next() {
    std::string path = to_come.front();
    to_come.pop_front();
    const int descriptor = path == "-" ? STDIN_FILENO : ::open(path.c_str(), O_RDONLY | O_CLOEXEC);
    if (descriptor < 0) return cannot_open(path);
    take_file(descriptor, path == "-" ? "stdin" : std::move(path));
    return {};
}

// Keeps what the reader left out and has to say, and names the file in its error.
Status EventInput::State::understood(const Status& done) {
    for (const auto& [reason, more] : lines.take_left_out()) {
        LeftOut& all = left_out[reason];
        const std::int64_t before = all.count;
        if (before == 0) all = more;
        if (before == 0 && is_one_of_many) all.why = name + ", " + all.why;
        all.count = before + more.count;
    }
    for (const std::string& note : format->take_notes())
        notes.push_back(name + ": " + note);
    if (file_is_read() && options.tells_layout && options.format == EventFormat::ndjson && options.each.empty() &&
        !lines.envelope().empty() && !std::exchange(has_told_envelope, true))
        notes.push_back(concat(name, ": this file is one event, and most of it is the array ", lines.envelope(),
                               ". To store its elements as events, add --each '", lines.envelope(), "'"));
    if (!done) failed = true;
    return prefixed(done, name, ": ");
}

int EventInput::fd() const {
    return state_->fd;
}
bool EventInput::has_buffered() const {
    return state_->has_buffered() || !state_->peeked.empty();
}
bool EventInput::is_at_end() const {
    return state_->file_is_read() && state_->to_come.empty();
}
std::int64_t EventInput::bytes_read() const {
    return state_->read - static_cast<std::int64_t>(state_->raw.size() - state_->raw_at);
}
std::int64_t EventInput::bytes_made() const {
    return static_cast<std::int64_t>(state_->made + state_->lines.bytes_added());
}
std::int64_t EventInput::bytes_total() const {
    return state_->total;
}
std::map<std::string, LeftOut> EventInput::left_out() const {
    return state_->left_out;
}
std::vector<std::string> EventInput::take_notes() {
    return std::exchange(state_->notes, {});
}

Status EventInput::State::read_raw() {
    std::array<char, read_bytes> bytes;
    const ssize_t got =
        own_start ? ::pread(fd, bytes.data(), bytes.size(), *own_start + read) : ::read(fd, bytes.data(), bytes.size());
    if (got < 0 && (errno == EINTR || errno == EAGAIN)) return {};
    if (got < 0) return Error{Errc::io, name + ": " + std::strerror(errno), errno};
    file_ended = got == 0;
    read += got;
    raw.append(bytes.data(), static_cast<std::size_t>(got));
    return {};
}

Status EventInput::State::inflate_some(std::string& text) {
    if (!in_member && raw_at < raw.size()) {
        // Members may follow one another; zeros behind the last one are a tape's padding.
        if (raw[raw_at] == '\0') {
            raw_at = std::min(raw.find_first_not_of('\0', raw_at), raw.size());
            return {};
        }
        const int code = has_zlib ? inflateReset(&zlib) : inflateInit2(&zlib, 15 + 16);
        if (code != Z_OK) return make_error(Errc::io, name, ": zlib does not start");
        has_zlib = true;
        in_member = true;
    }
    const std::size_t before = text.size();
    text.resize(before + inflate_bytes);
    zlib.next_in = reinterpret_cast<Bytef*>(raw.data() + raw_at);
    zlib.avail_in = static_cast<uInt>(raw.size() - raw_at);
    zlib.next_out = reinterpret_cast<Bytef*>(text.data() + before);
    zlib.avail_out = static_cast<uInt>(inflate_bytes);
    const int code = inflate(&zlib, Z_NO_FLUSH);
    raw_at = raw.size() - zlib.avail_in;
    text.resize(before + inflate_bytes - zlib.avail_out);
    if (code == Z_STREAM_END) in_member = false;
    if (code != Z_OK && code != Z_STREAM_END && code != Z_BUF_ERROR) {
        return make_error(Errc::corrupt, name, ": broken gzip (", zlib.msg != nullptr ? zlib.msg : "no reason given",
                          ")");
    }
    return {};
}

// A window above 128 MiB, which `zstd --long=28` and more make, is refused by the library: it would have to be kept.
Status EventInput::State::unzstd_some(std::string& text) {
    if (!zstd) zstd.reset(ZSTD_createDCtx());
    if (!zstd) return make_error(Errc::io, name, ": zstd does not start");
    if (!in_member) ZSTD_DCtx_reset(zstd.get(), ZSTD_reset_session_only);
    const std::size_t before = text.size();
    text.resize(before + inflate_bytes);
    ZSTD_inBuffer in{raw.data(), raw.size(), raw_at};
    ZSTD_outBuffer out{text.data() + before, inflate_bytes, 0};
    const std::size_t wanted = ZSTD_decompressStream(zstd.get(), &out, &in);
    text.resize(before + out.pos);
    raw_at = in.pos;
    in_member = wanted != 0;
    if (ZSTD_isError(wanted) == 0) return {};
    return make_error(Errc::corrupt, name, ": broken zstd (", ZSTD_getErrorName(wanted), ")");
}

Status EventInput::read_some() {
    Status read = state_->read_more();
    if (!read) state_->failed = true;
    return read;
}

Result<std::string> EventInput::read_unpacked() {
    std::string text;
    while (text.empty() && !state_->file_is_read())
        TRY(state_->read_text(text));
    return text;
}

Status EventInput::State::read_more() {
    if (file_is_read()) {
        if (to_come.empty() || !lines.empty()) return {};  // what is there is taken first
        TRY(open_next());
    }
    // Repeating the whole command with --encoding would store the earlier files twice, and garble those in UTF-8.
    if (const Status valid = prefixed(advance_trial(), name, ": "); !valid) {
        Error error = valid.error();
        if (made > 0) error.detail += ". Send this file by itself: the files before it were sent, and no later one was";
        return error;
    }
    if (trial) return {};
    std::string text = std::exchange(peeked, {});
    if (text.empty()) TRY(read_text(text));
    Status done = std::exchange(has_text, has_text || !text.empty()) ? Status() : refuse_binary_format(text);
    if (done) done = format->feed(text);
    if (done && file_is_read()) done = format->finish();
    return understood(done);
}

Status EventInput::State::read_text(std::string& text) {
    if (is_binary(options.format)) {
        const Status done = read_binary(text);
        return done ? done : make_error(done.error().code, name, ": ", done.error().detail);
    }
    if (!has_buffered() && !file_ended) {
        raw.clear();
        raw_at = 0;
        TRY(read_raw());
        while (!packing) {
            packing = packing_of(raw);
            if (!packing && file_ended) packing = Packing::none;
            if (!packing) TRY(read_raw());
        }
    }
    if (packing == Packing::none) {
        text.append(raw, raw_at);
        raw_at = raw.size();
    } else if (has_buffered()) {
        TRY(unpack_some(text));
    }
    // Both may still hold output for input that they have taken whole; it comes at the next call, as a member that has
    // not ended shows.
    while (file_ended && !has_buffered() && in_member) {
        const std::size_t before = text.size();
        TRY(unpack_some(text));
        if (in_member && text.size() == before)
            return make_error(Errc::corrupt, name, ": the ", packing == Packing::zstd ? "zstd" : "gzip",
                              " file is cut off");
    }
    return {};
}

Result<std::optional<LineBatch>> EventInput::take(std::int64_t events_max, std::size_t bytes_max, bool take_less) {
    State& s = *state_;
    if (take_less && !s.failed && !s.trial && !s.file_is_read()) TRY(s.understood(s.format->settle()));
    LineBatch batch =
        s.lines.take(static_cast<std::size_t>(events_max), bytes_max, take_less || s.failed || s.file_is_read());
    if (batch.lines.empty()) return std::optional<LineBatch>();
    if (s.is_one_of_many) batch.file = s.name;
    return std::optional(std::move(batch));
}

}  // namespace weir::cli
