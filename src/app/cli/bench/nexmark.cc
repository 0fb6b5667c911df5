#include "cli/bench/nexmark.h"

#include "base/check.h"
#include "base/concat.h"
#include "base/prng.h"
#include "cli/console.h"
#include "record/time.h"

#include <algorithm>
#include <array>
#include <cmath>
#include <utility>

namespace weir::cli {
namespace {

constexpr std::int64_t nexmark_first_event_ms = 1'436'918'400'000;  // 2015-07-15T00:00:00Z
constexpr std::uint64_t event_gap_us = 100;
constexpr std::uint64_t events_a_round = 50;  // 1 person, 3 auctions, 46 bids
constexpr std::int64_t first_id = 1'000;      // of persons and of auctions
constexpr std::int64_t active_people = 1'000;
constexpr std::int64_t auctions_in_flight = 100;
constexpr std::int64_t id_lead = 10;     // a bid may name a person or an auction that comes a little later
constexpr std::int64_t hot_every = 100;  // the hot one changes with every so many
constexpr std::int64_t first_category = 10, categories = 5;
constexpr std::int64_t auction_ms_max = 333;  // twice as long as it takes to make those in flight
constexpr std::uint64_t small_channels = 10'000;
constexpr std::array<const char*, 4> large_channels{"Google", "Facebook", "Baidu", "Apple"};
constexpr std::array<const char*, 6> person_states{"AZ", "CA", "ID", "OR", "WA", "WY"};

// splitmix64 as a sequence.
class Draws {
  public:
    explicit Draws(std::uint64_t state) : state_(state) {}
    std::uint64_t next() {
        const std::uint64_t value = mix64(state_);
        state_ += 0x9E3779B97F4A7C15ull;
        return value;
    }
    std::int64_t below(std::int64_t bound) {
        __extension__ using Wide = unsigned __int128;
        return static_cast<std::int64_t>(static_cast<Wide>(next()) * static_cast<std::uint64_t>(bound) >> 64);
    }
    double unit() { return static_cast<double>(next() >> 11) * 0x1p-53; }
    bool is_hot(std::int64_t ratio) { return below(ratio) > 0; }
    std::uint64_t state() const { return state_; }

  private:
    std::uint64_t state_;
};

std::int64_t last_person(std::uint64_t number) {
    return static_cast<std::int64_t>(number / events_a_round);
}

// Of a bid: the third auction of its round.
std::int64_t last_auction(std::uint64_t number) {
    return static_cast<std::int64_t>(number / events_a_round) * 3 + 2;
}

std::string word_of(Draws& draws, std::int64_t letters) {
    std::string word;
    for (std::int64_t i = 0; i < letters; ++i)
        word += static_cast<char>('a' + draws.below(26));
    return word;
}

std::uint64_t reversed_bits(std::uint64_t value) {
    std::uint64_t out = 0;
    for (int i = 0; i < 32; ++i)
        out |= (value >> i & 1) << (31 - i);
    return out;
}

void append_bid(std::string& out, const NexmarkBid& bid) {
    append_all(out, R"({"auction":)", bid.auction, R"(,"bidder":)", bid.bidder, R"(,"price":)", bid.price,
               R"(,"channel":")", nexmark_channel(bid.channel), R"(","url":")", nexmark_url(bid.channel),
               R"(","date_time":")", record::format_rfc3339(bid.time_ms), R"(","extra":")", nexmark_extra(bid.rest),
               "\"}\n");
}

Draws draws_of(std::uint64_t number, std::uint64_t seed) {
    return Draws(seed == 0 ? number : mix64(seed) + number);
}

std::int64_t time_of(std::uint64_t number) {
    return nexmark_first_event_ms + static_cast<std::int64_t>(number * event_gap_us / 1000);
}

// One of those who were active lately, or are about to be. Without first_id.
std::int64_t any_person(std::int64_t last, Draws& draws) {
    const std::int64_t active = std::min(last + 1, active_people);
    return last + 1 - active + draws.below(active + id_lead);
}

std::int64_t price_of(Draws& draws) {
    return std::llround(std::pow(10.0, draws.unit() * 6) * 100);
}

void append_line(Load& load, const std::string& line, std::int64_t batch) {
    if (load.events % batch == 0) load.at.push_back(load.bodies.size());
    load.bodies += line;
    load.distinct = ++load.events;
}

// About 200 bytes of values.
void add_person(std::uint64_t number, const LoadOptions& options, NexmarkLoad& made) {
    Draws draws = draws_of(number, options.seed);
    NexmarkPerson person{first_id + last_person(number), word_of(draws, 12), time_of(number)};
    std::string line = concat("{\"id\":", person.id, ",\"name\":\"", person.name);
    line += "\",\"email_address\":\"" + word_of(draws, 7) + "@mail.example";
    line += "\",\"credit_card\":\"" + word_of(draws, 19);
    person.city = word_of(draws, 8);
    person.state = person_states[static_cast<std::size_t>(draws.below(person_states.size()))];
    line += concat("\",\"city\":\"", person.city, "\",\"state\":\"", person.state);
    line += "\",\"date_time\":\"" + record::format_rfc3339(person.time_ms);
    line += "\",\"extra\":\"" + word_of(draws, 100 + draws.below(50)) + "\"}\n";
    append_line(made.person_load, line, options.batch);
    made.persons.push_back(std::move(person));
}

// About 500 bytes of values.
void add_auction(std::uint64_t number, const LoadOptions& options, NexmarkLoad& made) {
    Draws draws = draws_of(number, options.seed);
    NexmarkAuction auction;
    auction.id = first_id + std::ssize(made.auctions);
    auction.item_name = word_of(draws, 3 + draws.below(17));
    const std::int64_t person = last_person(number);
    auction.seller = first_id + (draws.is_hot(4) ? person / hot_every * hot_every : any_person(person, draws));
    auction.category = first_category + draws.below(categories);
    auction.time_ms = time_of(number);
    const std::int64_t initial_bid = price_of(draws);
    std::string line = concat("{\"id\":", auction.id, ",\"item_name\":\"", auction.item_name);
    line += "\",\"description\":\"" + word_of(draws, 3 + draws.below(97));
    line += concat("\",\"initial_bid\":", initial_bid);
    line += concat(",\"reserve\":", initial_bid + price_of(draws));
    line += ",\"date_time\":\"" + record::format_rfc3339(auction.time_ms);
    auction.expires_ms = auction.time_ms + 1 + draws.below(auction_ms_max);
    line += "\",\"expires\":\"" + record::format_rfc3339(auction.expires_ms);
    line += concat("\",\"seller\":", auction.seller, ",\"category\":", auction.category);
    line += ",\"extra\":\"" + word_of(draws, 310 + draws.below(160)) + "\"}\n";
    append_line(made.auction_load, line, options.batch);
    made.auctions.push_back(std::move(auction));
}

}  // namespace

NexmarkKind nexmark_kind(std::uint64_t number) {
    const std::uint64_t place = number % events_a_round;
    if (place == 0) return NexmarkKind::person;
    return place < 4 ? NexmarkKind::auction : NexmarkKind::bid;
}

NexmarkBid nexmark_bid(std::uint64_t number, std::uint64_t seed) {
    DCHECK(nexmark_kind(number) == NexmarkKind::bid);
    Draws draws = draws_of(number, seed);
    NexmarkBid bid;
    bid.time_ms = time_of(number);
    const std::int64_t auction = last_auction(number);
    if (draws.is_hot(2)) {
        bid.auction = auction / hot_every * hot_every;
    } else {
        const std::int64_t oldest = std::max<std::int64_t>(auction - auctions_in_flight, 0);
        bid.auction = oldest + draws.below(auction - oldest + 1 + id_lead);
    }
    const std::int64_t person = last_person(number);
    bid.bidder = draws.is_hot(4) ? person / hot_every * hot_every + 1 : any_person(person, draws);
    bid.auction += first_id;
    bid.bidder += first_id;
    bid.price = price_of(draws);
    bid.channel = static_cast<std::int32_t>(draws.is_hot(2) ? draws.below(4) : 4 + draws.below(small_channels));
    bid.rest = draws.state();
    return bid;
}

std::string nexmark_channel(std::int32_t channel) {
    if (channel < 4) return large_channels[static_cast<std::size_t>(channel)];
    return concat("channel-", channel - 4);
}

std::string nexmark_url(std::int32_t channel) {
    Draws draws(static_cast<std::uint64_t>(channel));
    std::string url = "https://www.nexmark.com/";
    for (int i = 0; i < 3; ++i)
        url += word_of(draws, 5) + '/';
    url += "item.htm?query=1";
    if (channel >= 4 && draws.is_hot(10))
        url += concat("&channel_id=", reversed_bits(static_cast<std::uint64_t>(channel - 4)));
    return url;
}

std::string nexmark_extra(std::uint64_t rest) {
    // A bid's four numbers and this come to 100 bytes, a fifth more or less.
    Draws draws(rest);
    return word_of(draws, 48 + draws.below(40));
}

NexmarkLoad make_nexmark(const LoadOptions& options) {
    CHECK(options.events >= 1 && options.events <= load_events_max);
    CHECK(options.batch >= 1);
    constexpr std::size_t event_bytes_estimate = 260;
    NexmarkLoad made;
    Load& load = made.load;
    load.events = load.distinct = options.events;
    load.bodies.reserve(static_cast<std::size_t>(options.events) * event_bytes_estimate);
    load.at.push_back(0);
    std::int64_t in_request = 0;
    for (std::uint64_t number = 0; std::ssize(made.bids) < options.events; ++number) {
        if (number % stop_looked_at_every == 0 && is_stopped(options.stop_fd)) break;
        if (nexmark_kind(number) == NexmarkKind::person) add_person(number, options, made);
        if (nexmark_kind(number) == NexmarkKind::auction) add_auction(number, options, made);
        if (nexmark_kind(number) != NexmarkKind::bid) continue;
        const NexmarkBid bid = nexmark_bid(number, options.seed);
        if (in_request >= options.batch && made.bids.back().time_ms != bid.time_ms) {
            load.at.push_back(load.bodies.size());
            in_request = 0;
        }
        append_bid(load.bodies, bid);
        made.bids.push_back(bid);
        ++in_request;
    }
    for (std::int64_t key = 0; key < nexmark_side_input_rows; ++key)
        append_line(made.side_input_load, concat("{\"id\":", key, ",\"label\":\"", key, "\"}\n"), options.batch);
    for (Load* each : {&load, &made.person_load, &made.auction_load, &made.side_input_load})
        each->at.push_back(each->bodies.size());
    return made;
}

std::vector<std::string> nexmark_streams_sql() {
    return {
        "CREATE STREAM bid (\n"
        "  auction INTEGER NOT NULL, bidder INTEGER NOT NULL, price INTEGER NOT NULL, channel TEXT, url TEXT,\n"
        "  date_time TIMESTAMP, extra TEXT,\n"
        "  EVENT TIME date_time DELAY 4s\n"
        ") PARTITIONS 4 BY auction",
        "CREATE STREAM person (\n"
        "  id INTEGER NOT NULL, name TEXT, email_address TEXT, credit_card TEXT, city TEXT, state TEXT,\n"
        "  date_time TIMESTAMP, extra TEXT,\n"
        "  EVENT TIME date_time DELAY 4s\n"
        ") PARTITIONS 4 BY id",
        "CREATE STREAM auction (\n"
        "  id INTEGER NOT NULL, item_name TEXT, description TEXT, initial_bid INTEGER, reserve INTEGER,\n"
        "  date_time TIMESTAMP, expires TIMESTAMP, seller INTEGER, category INTEGER, extra TEXT,\n"
        "  EVENT TIME date_time DELAY 4s\n"
        ") PARTITIONS 4 BY id"};
}

}  // namespace weir::cli
