// Redis. Each batch is one Lua script, which checks the run and the position, writes, and moves the position.
//
//   TARGET            a Redis stream of the events, or
//   TARGET:KEY        a hash for each row of a view
//   weir:ID           the sink's run and position, and whether the stream or the next key existed
//   weir:ID:rows      for each of those hashes, the pass that wrote it and its window
//   weir:targets      the targets that sinks of views have taken
//
// Redis may evict any of these. Going on without the position would write events twice, and going on without one of the
// others would lose rows, so the sink stops. Only a database that was emptied is filled again.
#include "adapters/meaning.h"
#include "adapters/sinks/sinks.h"
#include "adapters/values.h"
#include "base/limits.h"
#include "base/number_text.h"
#include "base/result.h"
#include "connection/connection.h"
#include "os/address.h"
#include "os/clock.h"
#include "record/time.h"
#include "tls/session.h"

#include <algorithm>
#include <array>
#include <cerrno>
#include <cstddef>
#include <cstring>
#include <hiredis/hiredis.h>
#include <map>
#include <memory>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <string>
#include <string_view>
#include <sys/socket.h>
#include <unistd.h>
#include <vector>

namespace weir::adapters {
namespace {

Error redis_error(const std::string& why) {
    return {Errc::io, "Redis: " + why};
}

Error redis_socket_error(const std::string& act) {
    return redis_error(act + ": " +
                       (errno == EAGAIN || errno == EINPROGRESS ? "no answer in time" : std::strerror(errno)));
}

class RedisCommand {
  public:
    RedisCommand& add(std::string_view word) {
        append_all(words_, '$', word.size(), "\r\n", word, "\r\n");
        count_++;
        return *this;
    }

    std::string bytes() const { return concat('*', count_, "\r\n", words_); }

  private:
    std::string words_;
    std::size_t count_ = 0;
};

// hiredis reads the replies; the socket is ours, because Debian's hiredis has no TLS. All errors are io.
class RedisClient {
  public:
    RedisClient() = default;
    RedisClient(const RedisClient&) = delete;
    RedisClient& operator=(const RedisClient&) = delete;
    ~RedisClient() {
        redisReaderFree(reader_);
        if (socket_ >= 0) ::close(socket_);
    }

    // Also logs in, and selects the database.
    Status connect(const connection::Connection& to) {
        auto address = os::parse_host_port(to.parts.hosts);
        if (!address) address = os::parse_host_port(to.parts.hosts + ":6379");
        if (!address) return redis_error(to.parts.hosts + " is not a valid address");
        TRY(open_socket(to, address.value()));
        if (to.parts.scheme == "rediss") {
            const auto context = tls::Context::client(to.ca_file);
            if (!context) return redis_error(context.error().detail);
            tls_ = tls::Session::connect(context.value(), address.value().host);
            while (true) {
                const Result<bool> is_done = tls_->handshake();
                if (!is_done) return redis_error("TLS: " + is_done.error().detail);
                TRY(send_raw(tls_->take_output()));
                if (is_done.value()) break;
                tls_->feed(TRY(receive_raw()));
            }
        }
        if (!to.secret.empty()) {
            RedisCommand login;
            login.add("AUTH");
            if (!to.parts.user.empty()) login.add(to.parts.user);
            TRY(run(login.add(to.secret)));
        }
        if (to.parts.path.size() > 1) TRY(run(RedisCommand().add("SELECT").add(to.parts.path.substr(1))));
        return {};
    }

    // Makes all later commands return this error. After half a login, they could reach the wrong database.
    void fail(const Error& why) { usable_ = why; }

    // The reply if it is text; "" for others.
    Result<std::string> run(const RedisCommand& command) {
        std::vector<std::string> texts = TRY(run_for_list(command));
        return texts.size() == 1 ? std::move(texts[0]) : std::string();
    }

    // For a list of texts.
    Result<std::vector<std::string>> run_for_list(const RedisCommand& command) {
        TRY(Status(usable_));
        if (tls_) TRY(tls_->write(command.bytes()));
        TRY(send_raw(tls_ ? tls_->take_output() : command.bytes()));
        void* read = nullptr;
        while (read == nullptr) {
            TRY(receive());
            if (redisReaderGetReply(reader_, &read) != REDIS_OK) return redis_error("the server does not speak Redis");
        }
        const std::unique_ptr<redisReply, void (*)(void*)> reply(static_cast<redisReply*>(read), freeReplyObject);
        const auto text = [](const redisReply& one) { return one.str == nullptr ? "" : std::string(one.str, one.len); };
        if (reply->type == REDIS_REPLY_ERROR) return redis_error(text(*reply));
        if (reply->type != REDIS_REPLY_ARRAY) return std::vector{text(*reply)};
        std::vector<std::string> texts(reply->elements);
        for (std::size_t at = 0; at < texts.size(); at++) {
            texts[at] = text(*reply->element[at]);
            if (reply->element[at]->type == REDIS_REPLY_ERROR) return redis_error(texts[at]);
        }
        return texts;
    }

  private:
    Status open_socket(const connection::Connection& to, const os::HostPort& address) {
        const auto found = connection::checked_addresses(to.outbound, address);
        if (!found) return redis_error(found.error().detail);
        for (const os::SocketAddress& one : found.value()) {
            if (socket_ >= 0) ::close(socket_);
            socket_ = ::socket(one.bytes.ss_family, SOCK_STREAM | SOCK_CLOEXEC, 0);
            const timeval send_timeout{10, 0}, receive_timeout{30, 0};
            const int on = 1;
            ::setsockopt(socket_, SOL_SOCKET, SO_SNDTIMEO, &send_timeout, sizeof send_timeout);
            ::setsockopt(socket_, SOL_SOCKET, SO_RCVTIMEO, &receive_timeout, sizeof receive_timeout);
            ::setsockopt(socket_, IPPROTO_TCP, TCP_NODELAY, &on, sizeof on);
            if (::connect(socket_, one.get(), one.size) == 0) return {};
        }
        return redis_socket_error("cannot connect to " + address.text());
    }

    Status send_raw(std::string_view bytes) const {
        while (!bytes.empty()) {
            const ssize_t sent = ::send(socket_, bytes.data(), bytes.size(), MSG_NOSIGNAL);
            if (sent < 0 && errno != EINTR) return redis_socket_error("cannot send");
            if (sent > 0) bytes.remove_prefix(static_cast<std::size_t>(sent));
        }
        return {};
    }

    Result<std::string_view> receive_raw() {
        const ssize_t got = TEMP_FAILURE_RETRY(::recv(socket_, received_.data(), received_.size(), 0));
        if (got == 0) return redis_error("the server closed the connection");
        if (got < 0) return redis_socket_error("cannot receive");
        return std::string_view(received_.data(), static_cast<std::size_t>(got));
    }

    Status receive() {
        const std::string_view bytes = TRY(receive_raw());
        if (!tls_) {
            redisReaderFeed(reader_, bytes.data(), bytes.size());
            return {};
        }
        tls_->feed(bytes);
        std::array<char, 4096> plain{};
        while (const std::size_t size = TRY(tls_->read(plain)))
            redisReaderFeed(reader_, plain.data(), size);
        return {};
    }

    Status usable_;
    int socket_ = -1;
    std::unique_ptr<tls::Session> tls_;
    redisReader* const reader_ = redisReaderCreate();
    std::vector<char> received_ = std::vector<char>(16 * limits::kib);
};

// Every script begins with this.
constexpr const char* redis_read = R"lua(
local was, reply = redis.call('HMGET', KEYS[1], 'log', 'run', 'position', 'epoch', 'filled'), ''
local function is_filled() return redis.call('EXISTS', KEYS[2]) == 1 end
local function evicts()
  local stats = redis.pcall('INFO', 'stats')
  return type(stats) == 'string' and string.find(stats, '\nevicted_keys:[1-9]') ~= nil
end
local function loss()
  if not was[1] and (is_filled() or evicts()) then return 'lost ' .. KEYS[1] end
  if was[5] == 'true' and not is_filled() and evicts() then return 'lost ' .. KEYS[2] end
end
)lua";

// ARGV: log, run, epoch, and 'true' if a run of this epoch has been here before.
constexpr const char* redis_claim = R"lua(
if was[1] == ARGV[1] and tonumber(was[2]) >= tonumber(ARGV[2]) then return 'superseded' end
local lost = ARGV[4] == 'true' and loss()
if lost then return lost end
local position = was[4] == ARGV[3] and was[3] or ''
redis.call('HSET', KEYS[1], 'log', ARGV[1], 'run', ARGV[2], 'epoch', ARGV[3], 'position', position,
           'filled', tostring(is_filled()))
return position
)lua";

// One step of the search for keys that no sink wrote. ARGV: log, run, target, its keys as a pattern, SCAN's cursor.
constexpr const char* redis_find_foreign = R"lua(
if redis.call('HGET', KEYS[1], 'run') or redis.call('HGET', 'weir:targets', ARGV[3]) then return '0' end
local found = redis.call('SCAN', ARGV[5], 'MATCH', ARGV[4], 'COUNT', 10000)
return #found[2] > 0 and 'found' or found[1]
)lua";

// The other scripts stand between these two. ARGV: log, run, position before, position after, then their own.
constexpr const char* redis_check = R"lua(
local lost = loss()
if lost then return lost end
if was[1] ~= ARGV[1] or was[2] ~= ARGV[2] or was[3] ~= ARGV[3] then return 'superseded' end
)lua";
constexpr const char* redis_move =
    "redis.call('HSET', KEYS[1], 'position', ARGV[4], 'filled', tostring(is_filled())) return reply";

// MAXLEN and TTL ('0': none), then the events. An entry's id begins with Redis's time.
// Redis does not roll a failed script back, so each retry would add the events again if a later command failed. So each
// command that an ACL or an old version may refuse runs before the first XADD.
constexpr const char* redis_add_events = R"lua(
local function limit_length() if ARGV[5] ~= '0' then redis.call('XTRIM', KEYS[2], 'MAXLEN', ARGV[5]) end end
limit_length()
if ARGV[6] ~= '0' then
  local now = redis.call('TIME')
  local oldest = math.max(now[1] * 1000 + math.floor(now[2] / 1000) - ARGV[6], 0)
  redis.call('XTRIM', KEYS[2], 'MINID', string.format('%.0f', oldest))
end
for i = 7, #ARGV do redis.call('XADD', KEYS[2], '*', 'event', ARGV[i]) end
limit_length()
)lua";

// MAXLEN and TTL, then for each row: its name, its note ('' deletes it), the number of fields, and their names and
// values.
constexpr const char* redis_put_rows = R"lua(
local i = 7
while i <= #ARGV do
  local name, note, after = ARGV[i], ARGV[i + 1], i + 3 + 2 * tonumber(ARGV[i + 2])
  redis.call('DEL', name)
  for field = i + 3, after - 1, 2 do redis.call('HSET', name, ARGV[field], ARGV[field + 1]) end
  if ARGV[6] ~= '0' then redis.call('PEXPIRE', name, ARGV[6]) end
  if note == '' then redis.call('HDEL', KEYS[2], name) else redis.call('HSET', KEYS[2], name, note) end
  i = after
end
)lua";

// HSCAN's cursor, the pass, the window before which rows stay, and 'all' or 'step'.
constexpr const char* redis_sweep = R"lua(
reply = ARGV[5]
repeat
  local found = redis.call('HSCAN', KEYS[2], reply, 'COUNT', 1000)
  for i = 1, #found[2], 2 do
    local pass, window = string.match(found[2][i + 1], '(%S+) (%S+)')
    if pass ~= ARGV[6] then
      if tonumber(window) >= tonumber(ARGV[7]) then redis.call('DEL', found[2][i]) end
      redis.call('HDEL', KEYS[2], found[2][i])
    end
  end
  reply = found[1]
until reply == '0' or ARGV[8] ~= 'all'
)lua";

// Both return a cursor ('0': the end), and for each entry or hash: its name, the number of texts that follow, and its
// fields and values. ARGV: log, run, the cursor, the hashes' names as a pattern.
constexpr const char* redis_read_events = R"lua(
local out = {'0'}
for _, entry in ipairs(redis.call('XRANGE', KEYS[2], ARGV[3] == '0' and '-' or ARGV[3], '+', 'COUNT', 200)) do
  out[1], out[#out + 1], out[#out + 2] = '(' .. entry[1], entry[1], tostring(#entry[2])
  for _, text in ipairs(entry[2]) do out[#out + 1] = text end
end
return out
)lua";
constexpr const char* redis_read_rows = R"lua(
local found = redis.call('SCAN', ARGV[3], 'MATCH', ARGV[4], 'COUNT', 200)
local out = {found[1]}
for _, name in ipairs(found[2]) do
  local texts = redis.pcall('HGETALL', name)
  out[#out + 1], out[#out + 2] = name, tostring(#texts)
  for _, text in ipairs(texts) do out[#out + 1] = text end
end
return out
)lua";

class RedisTarget final : public Target {
  public:
    explicit RedisTarget(const Sink& sink) : sink_(sink), is_keyed_(sink.relation.kind == Relation::Kind::keyed) {}

    Result<std::optional<Position>> begin() override {
        TRY(client_->connect(sink_.connection));
        if (is_keyed_) TRY(take_target());
        position_ = TRY(run(script(redis_claim).add(sink_.epoch).add(sink_.has_begun ? "true" : "false")));
        return stored_position(position_);
    }

    Status write(const Batch& batch) override {
        RedisCommand command = guarded(is_keyed_ ? redis_put_rows : redis_add_events, batch.after.text());
        command.add(std::to_string(sink_.max_length)).add(std::to_string(sink_.ttl_ms));
        for (const Row& row : batch.rows) {
            if (is_keyed_)
                add_row(command, row, batch.pass);
            else
                command.add(row.json);
        }
        TRY(run(command));
        position_ = batch.after.text();
        return {};
    }

    Status sweep(const std::string& pass, std::int64_t kept_before_ms) override {
        std::string cursor = "0";
        do {
            RedisCommand command = guarded(redis_sweep, position_);
            command.add(cursor).add(pass).add(std::to_string(kept_before_ms)).add(is_queuing_ ? "all" : "step");
            cursor = TRY(run(command));
        } while (cursor != "0" && !is_queuing_);
        return {};
    }

    void reconnect_if_lost() override {
        if (client_->run(script("return ''"))) return;  // an ACL may forbid PING
        client_ = std::make_unique<RedisClient>();
        if (const Status connected = client_->connect(sink_.connection); !connected) client_->fail(connected.error());
    }

    Status check_not_restored() override {
        TRY(run(script(concat(redis_check, "return ''")).add(position_)));
        return {};
    }

    Status atomically(const std::function<Status()>& work) override {
        TRY(run(RedisCommand().add("MULTI")));
        is_queuing_ = true;
        TRY(work());
        is_queuing_ = false;
        for (const std::string& reply : TRY(client_->run_for_list(RedisCommand().add("EXEC"))))
            TRY(checked(reply));
        return {};
    }

    // Old entries must also go while no events arrive.
    Status maintain() override {
        const std::int64_t now_us = os::RealClock().monotonic_us();
        if (is_keyed_ || sink_.ttl_ms == 0 || now_us < next_trim_us_) return {};
        next_trim_us_ = now_us + 1'000'000;
        TRY(run(guarded(redis_add_events, position_).add("0").add(std::to_string(sink_.ttl_ms))));
        return {};
    }

    Status describe(std::span<const Row> rows, MeaningCheck& check, const OnContent& on_row) override {
        for (const Row& row : rows) {
            std::vector<std::string> fields =
                is_keyed_ ? fields_in(row) : std::vector<std::string>{"event", std::string(row.json)};
            if (is_keyed_ && !row.is_deleted && !agrees(row, fields, check)) fields.back() += wrong_meaning_mark;
            if (!fields.empty() || row.is_deleted) TRY(show(is_keyed_ ? name_of(row) : "", fields, on_row));
        }
        return {};
    }

    Status scan(std::int64_t from_ms, const OnContent& on_row) override {
        if (from_ms == INT64_MAX) return {};
        std::string first;  // names begin with their window's start, which sorts as text
        if (from_ms != INT64_MIN) first = sink_.target + ':' + record::format_rfc3339(from_ms);
        std::string cursor = "0";
        do {
            const std::vector<std::string> texts = TRY(client_->run_for_list(
                script(is_keyed_ ? redis_read_rows : redis_read_events).add(cursor).add(pattern())));
            cursor = texts.empty() ? "0" : texts[0];
            for (std::size_t at = 1, count = 0; at + 1 < texts.size(); at += 2 + count) {
                count = std::min(leading_number<std::size_t>(texts[at + 1]), texts.size() - at - 2);
                if (texts[at] >= first) TRY(show(texts[at], std::span(texts).subspan(at + 2, count), on_row));
            }
        } while (cursor != "0");
        return {};
    }

    bool has_places() const override { return false; }

  private:
    // `fields`: the names and values of the row's hash, which leaves out NULL.
    bool agrees(const Row& row, const std::vector<std::string>& fields, MeaningCheck& check) const {
        const TargetType string{Domain::text, "string"};
        bool is_same = true;
        for (std::size_t c = 0, at = 0; c < sink_.relation.columns.size() && !fields.empty(); c++) {
            const Column& column = sink_.relation.columns[c];
            std::optional<std::string_view> read;
            if (at < fields.size() && fields[at] == column.name) read = fields[std::exchange(at, at + 2) + 1];
            is_same = check.agrees(column, row.values[c], string, read) && is_same;
        }
        return is_same;
    }

    // An entry's id says nothing about its event, so its content is its key.
    Status show(const std::string& name, std::span<const std::string> fields, const OnContent& on_row) const {
        std::map<std::string_view, std::string_view> sorted;
        for (std::size_t at = 0; at + 1 < fields.size(); at += 2)
            sorted[fields[at]] = fields[at + 1];
        std::string content;
        for (const auto& [field, value] : sorted)
            content.append(field).append(1, '\0').append(value).append(1, '\0');
        if (is_keyed_) return on_row(name, content);
        const std::string_view shown = fields.empty() ? std::string_view() : fields.back();
        return on_row(concat(shown.substr(0, 80), " #", std::hash<std::string_view>()(content)), content);
    }

    std::string pattern() const {
        std::string text;
        for (const char letter : sink_.target)
            text += {'\\', letter};
        return text + ":*";
    }

    Status take_target() {
        for (std::string cursor; !sink_.overwrites && cursor != "0";) {
            cursor = TRY(
                run(script(redis_find_foreign).add(sink_.target).add(pattern()).add(cursor.empty() ? "0" : cursor)));
            if (cursor == "found") return has_foreign_rows(sink_, "replace or delete those that have one of its keys");
        }
        TRY(run(RedisCommand().add("HSET").add("weir:targets").add(sink_.target).add(sink_.name)));
        return {};
    }

    RedisCommand script(const std::string& text) const {
        const std::string own = "weir:" + sink_.id;
        RedisCommand command;
        command.add("EVAL").add(redis_read + text).add("2").add(own).add(is_keyed_ ? own + ":rows" : sink_.target);
        return command.add(std::to_string(sink_.log)).add(std::to_string(sink_.run));
    }

    RedisCommand guarded(const char* text, const std::string& after) const {
        return script(concat(redis_check, text, redis_move)).add(position_).add(after);
    }

    Result<std::string> run(const RedisCommand& command) { return checked(TRY(client_->run(command))); }

    Result<std::string> checked(std::string reply) const {
        if (reply == "superseded") return superseded();
        if (!reply.starts_with("lost ")) return reply;
        return make_error(Errc::unsupported, "Redis has evicted or lost the key ", reply.substr(reply.find(' ') + 1),
                          ", so the sink cannot tell what was written. Set maxmemory-policy to noeviction or to a "
                          "volatile policy. Then say where to go on: RESUME SINK ",
                          sink_.name, " FROM NOW, FROM BEGINNING or FROM 'time'");
    }

    // Different keys must get different names.
    std::string name_of(const Row& row) const {
        const Relation& relation = sink_.relation;
        std::string name = sink_.target;
        for (const std::size_t c : relation.key) {
            const store::Value& value = row.values[c];
            name += value.type == store::ValueType::null ? ":\\N" : ":";
            if (value.text.empty()) append_plain(name, relation.columns[c].type, value);
            for (const char letter : value.text) {
                if (letter == '\\' || (letter == ':' && c != relation.key.back())) name += '\\';
                name += letter;
            }
        }
        return name;
    }

    // Names and values, in turn.
    std::vector<std::string> fields_in(const Row& row) const {
        const std::vector<Column>& columns = sink_.relation.columns;
        std::vector<std::string> texts;
        for (std::size_t c = 0; c < columns.size() && !row.is_deleted; c++) {
            if (row.values[c].type == store::ValueType::null) continue;
            texts.push_back(columns[c].name);
            append_plain(texts.emplace_back(), columns[c].type, row.values[c]);
        }
        return texts;
    }

    void add_row(RedisCommand& command, const Row& row, const std::string& pass) const {
        const std::vector<std::string> texts = fields_in(row);
        command.add(name_of(row)).add(row.is_deleted ? "" : concat(pass, ' ', row.time_ms));
        command.add(std::to_string(texts.size() / 2));
        for (const std::string& text : texts)
            command.add(text);
    }

    const Sink& sink_;
    const bool is_keyed_;
    std::unique_ptr<RedisClient> client_ = std::make_unique<RedisClient>();
    std::string position_;     // as Redis has it
    bool is_queuing_ = false;  // between MULTI and EXEC
    std::int64_t next_trim_us_ = 0;
};

}  // namespace

std::unique_ptr<Target> redis_target(const Sink& sink) {
    return std::make_unique<RedisTarget>(sink);
}

Result<std::string> test_redis(const connection::Connection& connection) {
    RedisClient client;
    TRY(client.connect(connection));
    // Deleting what is not there needs the rights that a sink needs.
    const char* script = R"lua(
redis.call('HDEL', KEYS[1], 'test')
local name, memory = 'Redis ' .. (rawget(redis, 'REDIS_VERSION') or ''), redis.pcall('INFO', 'memory')
local policy = type(memory) == 'string' and string.match(memory, 'maxmemory_policy:(allkeys%S*)')
if not policy then return name end
return name .. '; warning: with maxmemory-policy ' .. policy .. ', Redis can evict rows and positions, ' ..
       'and sinks then stop. Use noeviction or a volatile policy'
)lua";
    return client.run(RedisCommand().add("EVAL").add(script).add("1").add("weir:test"));
}

}  // namespace weir::adapters
