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
#include "target/detail/redis_client.h"
#include "target/sinks/sinks.h"
#include "target/values.h"

namespace weir::target {
namespace {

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

constexpr const char* redis_add_events = "for i = 5, #ARGV do redis.call('XADD', KEYS[2], '*', 'event', ARGV[i]) end ";

// For each row: its name, its note ('' deletes it), the number of fields, and their names and values.
constexpr const char* redis_put_rows = R"lua(
local i = 5
while i <= #ARGV do
  local name, note, after = ARGV[i], ARGV[i + 1], i + 3 + 2 * tonumber(ARGV[i + 2])
  redis.call('DEL', name)
  for field = i + 3, after - 1, 2 do redis.call('HSET', name, ARGV[field], ARGV[field + 1]) end
  if note == '' then redis.call('HDEL', KEYS[2], name) else redis.call('HSET', KEYS[2], name, note) end
  i = after
end
)lua";

// HSCAN's cursor, the pass, and the window before which rows stay.
constexpr const char* redis_sweep = R"lua(
local found = redis.call('HSCAN', KEYS[2], ARGV[5], 'COUNT', 1000)
for i = 1, #found[2], 2 do
  local pass, window = string.match(found[2][i + 1], '(%S+) (%S+)')
  if pass ~= ARGV[6] then
    if tonumber(window) >= tonumber(ARGV[7]) then redis.call('DEL', found[2][i]) end
    redis.call('HDEL', KEYS[2], found[2][i])
  end
end
reply = found[1]
)lua";

class RedisTarget final : public Target {
  public:
    explicit RedisTarget(const Sink& sink) : sink_(sink), is_keyed_(sink.relation.kind == Relation::Kind::keyed) {}

    Result<std::optional<Position>> begin() override {
        TRY(client_.connect(sink_.connection));
        if (is_keyed_) TRY(take_target());
        position_ = TRY(run(script(redis_claim).add(sink_.epoch).add(sink_.has_begun ? "true" : "false")));
        return stored_position(position_);
    }

    Status write(const Batch& batch) override {
        RedisCommand command = guarded(is_keyed_ ? redis_put_rows : redis_add_events, batch.after.text());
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
            cursor =
                TRY(run(guarded(redis_sweep, position_).add(cursor).add(pass).add(std::to_string(kept_before_ms))));
        } while (cursor != "0");
        return {};
    }

  private:
    Status take_target() {
        std::string pattern;
        for (const char letter : sink_.target)
            pattern += {'\\', letter};
        pattern += ":*";
        for (std::string cursor; !sink_.overwrites && cursor != "0";) {
            cursor =
                TRY(run(script(redis_find_foreign).add(sink_.target).add(pattern).add(cursor.empty() ? "0" : cursor)));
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
        return script(std::string(redis_check) + text + redis_move).add(position_).add(after);
    }

    Result<std::string> run(const RedisCommand& command) {
        std::string reply = TRY(client_.run(command));
        if (reply == "superseded") return superseded();
        if (!reply.starts_with("lost ")) return reply;
        return Error{Errc::unsupported,
                     "Redis has evicted or lost the key " + reply.substr(reply.find(' ') + 1) +
                         ", so the sink cannot tell what was written. Set maxmemory-policy to noeviction or to a "
                         "volatile policy. Then say where to go on: RESUME SINK " +
                         sink_.name + " FROM NOW, FROM BEGINNING or FROM 'time'"};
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

    void add_row(RedisCommand& command, const Row& row, const std::string& pass) const {
        const std::vector<Column>& columns = sink_.relation.columns;
        const auto is_field = [&row](std::size_t c) {
            return !row.is_deleted && row.values[c].type != store::ValueType::null;
        };
        std::size_t fields = 0;
        for (std::size_t c = 0; c < columns.size(); c++)
            fields += is_field(c) ? 1 : 0;
        command.add(name_of(row)).add(row.is_deleted ? "" : pass + ' ' + std::to_string(row.time_ms));
        command.add(std::to_string(fields));
        std::string text;
        for (std::size_t c = 0; c < columns.size(); c++) {
            if (!is_field(c)) continue;
            text.clear();
            append_plain(text, columns[c].type, row.values[c]);
            command.add(columns[c].name).add(text);
        }
    }

    const Sink& sink_;
    const bool is_keyed_;
    RedisClient client_;
    std::string position_;  // as Redis has it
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

}  // namespace weir::target
