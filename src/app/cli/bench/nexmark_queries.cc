#include "cli/bench/nexmark_queries.h"

#include "record/time.h"

#include <algorithm>
#include <array>
#include <cstdio>
#include <cstdlib>
#include <limits>
#include <map>
#include <numeric>
#include <set>
#include <unordered_map>
#include <unordered_set>
#include <utility>

namespace weir::cli {
namespace {

constexpr std::int64_t ten_seconds_ms = 10'000;
constexpr std::int64_t window_day_ms = 86'400'000;
constexpr std::int64_t hot_slide_ms = 2'000;

std::string real_text(double value) {
    std::array<char, 40> text{};
    std::snprintf(text.data(), text.size(), "%.17g", value);
    return text.data();
}

std::int64_t window_of(const NexmarkBid& bid, std::int64_t size_ms) {
    return bid.time_ms / size_ms * size_ms;
}

// Which of the three price ranges: 0, 1, 2.
std::size_t rank_of(const NexmarkBid& bid) {
    if (bid.price < 10'000) return 0;
    return bid.price < 1'000'000 ? 1 : 2;
}

std::string row_of(std::initializer_list<TextPart> cells) {
    std::string row;
    for (const TextPart& cell : cells)
        append_all(row, cell, ' ');
    return row;
}

// The groups of a view by (window, second key), in one pass; `show` gives what stands behind the window.
template <typename Group, typename Key, typename Show>
NexmarkRows grouped(const NexmarkLoad& made, std::int64_t window_ms, Key key, Show show) {
    std::map<std::int64_t, std::unordered_map<std::int64_t, Group>> windows;
    for (const NexmarkBid& bid : made.bids)
        windows[window_of(bid, window_ms)][std::invoke(key, bid)].add(bid);
    NexmarkRows rows;
    for (const auto& [start, groups] : windows)
        for (const auto& [id, group] : groups)
            rows.push_back(row_of({record::format_rfc3339(start)}) + show(id, group));
    return rows;
}

std::int64_t no_key(const NexmarkBid&) {
    return 0;
}

NexmarkRows hot_items(const NexmarkLoad& made) {
    std::map<std::int64_t, std::unordered_map<std::int64_t, std::int64_t>> windows;
    for (const NexmarkBid& bid : made.bids) {
        for (std::int64_t start = window_of(bid, hot_slide_ms); start > bid.time_ms - ten_seconds_ms;
             start -= hot_slide_ms)
            ++windows[start][bid.auction];
    }
    NexmarkRows rows;
    for (const auto& [start, counts] : windows) {
        std::int64_t most = 0;
        for (const auto& count : counts)
            most = std::max(most, count.second);
        for (const auto& [auction, count] : counts)
            if (count == most) rows.push_back(row_of({record::format_rfc3339(start), auction, count}));
    }
    return rows;
}

NexmarkRows new_sellers(const NexmarkLoad& made) {
    std::set<std::pair<std::int64_t, std::int64_t>> sellers;  // with their window
    for (const NexmarkAuction& auction : made.auctions)
        sellers.emplace(auction.seller, auction.time_ms / ten_seconds_ms);
    NexmarkRows rows;
    for (const NexmarkPerson& person : made.persons) {
        const std::int64_t window = person.time_ms / ten_seconds_ms;
        if (sellers.contains({person.id, window}))
            rows.push_back(row_of({person.id, person.name, record::format_rfc3339(window * ten_seconds_ms)}));
    }
    return rows;
}

NexmarkRows sessions_of_bidders(const NexmarkLoad& made) {
    struct Session {
        std::int64_t start_ms = 0, end_ms = 0, bids = 0;
    };
    std::unordered_map<std::int64_t, std::vector<Session>> bidders;
    for (const NexmarkBid& bid : made.bids) {  // in the order of time
        std::vector<Session>& sessions = bidders[bid.bidder];
        if (sessions.empty() || bid.time_ms > sessions.back().end_ms) sessions.push_back({bid.time_ms, 0, 0});
        sessions.back().end_ms = bid.time_ms + ten_seconds_ms;
        ++sessions.back().bids;
    }
    NexmarkRows rows;
    for (const auto& [bidder, sessions] : bidders) {
        for (const Session& session : sessions)
            rows.push_back(row_of({bidder, session.bids, record::format_rfc3339(session.start_ms),
                                   record::format_rfc3339(session.end_ms)}));
    }
    return rows;
}

struct BidSum {
    std::int64_t bids = 0, price = 0;
    void add(const NexmarkBid& bid) { *this = {bids + 1, price + bid.price}; }
};

NexmarkRows rows_of_sums(const std::map<std::string, BidSum>& sums) {
    NexmarkRows rows;
    for (const auto& [key, sum] : sums)
        rows.push_back(key + row_of({sum.bids, sum.price}));
    return rows;
}

NexmarkRows labelled_bids(const NexmarkLoad& made) {
    std::map<std::string, BidSum> sums;
    for (const NexmarkBid& bid : made.bids)
        sums[row_of({bid.auction % nexmark_side_input_rows})].add(bid);
    return rows_of_sums(sums);
}

NexmarkRows bids_with_auctions(const NexmarkLoad& made) {
    std::unordered_map<std::int64_t, const NexmarkAuction*> auctions;
    for (const NexmarkAuction& auction : made.auctions)
        if (auction.category == 10) auctions[auction.id] = &auction;
    std::map<std::string, BidSum> sums;
    for (const NexmarkBid& bid : made.bids) {
        const auto found = auctions.find(bid.auction);
        if (found != auctions.end())
            sums[row_of({bid.auction, found->second->item_name, found->second->seller})].add(bid);
    }
    return rows_of_sums(sums);
}

NexmarkRows local_offers(const NexmarkLoad& made) {
    NexmarkRows rows;
    for (const NexmarkAuction& auction : made.auctions) {
        const auto seller = std::ranges::lower_bound(made.persons, auction.seller, {}, &NexmarkPerson::id);
        if (auction.category != 10 || seller == made.persons.end()) continue;
        if (seller->state == "OR" || seller->state == "ID" || seller->state == "CA")
            rows.push_back(row_of({seller->name, seller->city, seller->state, auction.id}));
    }
    return rows;
}

// Of each auction that had bids while it was open: the first with the highest price.
std::map<const NexmarkAuction*, const NexmarkBid*> winners_of(const NexmarkLoad& made) {
    std::map<const NexmarkAuction*, const NexmarkBid*> winners;
    for (const NexmarkBid& bid : made.bids) {
        const auto auction = std::ranges::lower_bound(made.auctions, bid.auction, {}, &NexmarkAuction::id);
        if (auction == made.auctions.end() || bid.time_ms < auction->time_ms || bid.time_ms > auction->expires_ms)
            continue;
        const NexmarkBid*& best = winners[&*auction];
        if (best == nullptr || bid.price > best->price) best = &bid;
    }
    return winners;
}

NexmarkRows prices_of_categories(const NexmarkLoad& made) {
    std::map<std::int64_t, BidSum> sums;
    for (const auto& [auction, bid] : winners_of(made))
        sums[auction->category].add(*bid);
    NexmarkRows rows;
    for (const auto& [category, sum] : sums)
        rows.push_back(row_of({category, real_text(static_cast<double>(sum.price) / static_cast<double>(sum.bids))}));
    return rows;
}

NexmarkRows winning_bids(const NexmarkLoad& made) {
    NexmarkRows rows;
    for (const auto& [auction, bid] : winners_of(made))
        rows.push_back(row_of({auction->id, auction->item_name, bid->price, record::format_rfc3339(bid->time_ms)}));
    return rows;
}

NexmarkRows ten_highest_bids(const NexmarkLoad& made) {
    std::map<std::int64_t, std::multiset<std::int64_t>> prices;
    for (const NexmarkBid& bid : made.bids) {
        std::multiset<std::int64_t>& highest = prices[bid.auction];
        highest.insert(bid.price);
        if (highest.size() > 10) highest.erase(highest.begin());
    }
    std::map<std::string, BidSum> sums;
    for (const auto& [auction, highest] : prices)
        sums[row_of({auction})] = {std::ssize(highest), std::reduce(highest.begin(), highest.end())};
    return rows_of_sums(sums);
}

NexmarkRows bids_of_bidders(const NexmarkLoad& made) {
    return grouped<BidSum>(made, ten_seconds_ms, &NexmarkBid::bidder, [](std::int64_t bidder, const BidSum& sum) {
        return row_of({bidder, sum.bids});
    });
}

struct Ranks {
    std::array<std::int64_t, 3> bids{};
    std::array<std::unordered_set<std::int64_t>, 3> bidders{};
    std::array<std::unordered_set<std::int64_t>, 3> auctions{};
    std::int64_t last_ms = 0;
    void add(const NexmarkBid& bid) {
        const std::size_t rank = rank_of(bid);
        ++bids[rank];
        bidders[rank].insert(bid.bidder);
        auctions[rank].insert(bid.auction);
        last_ms = std::max(last_ms, bid.time_ms);
    }
    std::string show() const {
        std::string row = row_of({bids[0] + bids[1] + bids[2], bids[0], bids[1], bids[2]});
        for (const auto* ids : {&bidders, &auctions}) {
            std::unordered_set<std::int64_t> all;
            for (const auto& of_rank : *ids)
                all.insert(of_rank.begin(), of_rank.end());
            row += row_of({all.size(), (*ids)[0].size(), (*ids)[1].size(), (*ids)[2].size()});
        }
        return row;
    }
};

NexmarkRows statistics_of_days(const NexmarkLoad& made) {
    return grouped<Ranks>(made, window_day_ms, no_key, [](std::int64_t, const Ranks& ranks) { return ranks.show(); });
}

NexmarkRows statistics_of_channels(const NexmarkLoad& made) {
    return grouped<Ranks>(made, window_day_ms, &NexmarkBid::channel, [](std::int64_t channel, const Ranks& ranks) {
        return row_of({nexmark_channel(static_cast<std::int32_t>(channel)), record::format_rfc3339(ranks.last_ms)}) +
               ranks.show();
    });
}

struct Prices {
    std::array<std::int64_t, 3> bids{};
    std::int64_t lowest = std::numeric_limits<std::int64_t>::max();
    std::int64_t highest = 0;
    std::int64_t sum = 0;
    void add(const NexmarkBid& bid) {
        ++bids[rank_of(bid)];
        lowest = std::min(lowest, bid.price);
        highest = std::max(highest, bid.price);
        sum += bid.price;
    }
};

NexmarkRows highest_bids(const NexmarkLoad& made) {
    return grouped<Prices>(made, ten_seconds_ms, no_key,
                           [](std::int64_t, const Prices& prices) { return row_of({prices.highest}); });
}

NexmarkRows statistics_of_auctions(const NexmarkLoad& made) {
    return grouped<Prices>(made, window_day_ms, &NexmarkBid::auction, [](std::int64_t auction, const Prices& prices) {
        const std::int64_t count = prices.bids[0] + prices.bids[1] + prices.bids[2];
        return row_of({auction, count, prices.bids[0], prices.bids[1], prices.bids[2], prices.lowest, prices.highest,
                       real_text(static_cast<double>(prices.sum) / static_cast<double>(count)), prices.sum});
    });
}

NexmarkRows last_bids(const NexmarkLoad& made) {
    // The generator's time never goes back, so the later in the vector is the later bid.
    std::map<std::pair<std::int64_t, std::int64_t>, const NexmarkBid*> last;
    for (const NexmarkBid& bid : made.bids)
        last[{bid.bidder, bid.auction}] = &bid;
    NexmarkRows rows;
    rows.reserve(last.size());
    for (const auto& [key, bid] : last)
        rows.push_back(row_of({record::format_rfc3339(window_of(*bid, window_day_ms)), bid->bidder, bid->auction,
                               bid->price, nexmark_channel(bid->channel), record::format_rfc3339(bid->time_ms)}));
    return rows;
}

NexmarkRows prices_in_euro(const NexmarkLoad& made) {
    std::int64_t sum = 0;
    for (const NexmarkBid& bid : made.bids)
        sum += static_cast<std::int64_t>(0.908 * static_cast<double>(bid.price));
    return {row_of({made.bids.size(), sum})};
}

NexmarkRows some_auctions(const NexmarkLoad& made) {
    NexmarkRows rows;
    for (const NexmarkBid& bid : made.bids)
        if (bid.auction % 123 == 0) rows.push_back(row_of({bid.auction, bid.price}));
    return rows;
}

NexmarkRows middle_prices(const NexmarkLoad& made) {
    std::int64_t count = 0, letters = 0;
    for (const NexmarkBid& bid : made.bids) {
        const double euro = 0.908 * static_cast<double>(bid.price);
        if (euro <= 1e6 || euro >= 5e7) continue;
        ++count;
        letters += std::ranges::count(nexmark_extra(bid.rest), 'c');
    }
    return {row_of({count, letters})};
}

// What q21 makes of a bid; -1: nothing.
std::int64_t channel_id(const NexmarkBid& bid) {
    constexpr std::array<std::int64_t, 4> large{1, 2, 3, 0};  // Google, Facebook, Baidu, Apple
    if (bid.channel < 4) return large[static_cast<std::size_t>(bid.channel)];
    const std::string url = nexmark_url(bid.channel);
    const std::size_t at = url.find("channel_id=");
    return at == std::string::npos ? -1 : std::strtoll(url.c_str() + at + 11, nullptr, 10);
}

NexmarkRows channel_ids(const NexmarkLoad& made) {
    std::int64_t count = 0, sum = 0;
    for (const NexmarkBid& bid : made.bids) {
        const std::int64_t id = channel_id(bid);
        if (id < 0) continue;
        ++count;
        sum += id;
    }
    return {row_of({count, sum})};
}

NexmarkRows folders_of_urls(const NexmarkLoad& made) {
    std::map<std::string, std::int64_t> folders;
    for (const NexmarkBid& bid : made.bids)
        ++folders[nexmark_url(bid.channel).substr(24, 1)];
    NexmarkRows rows;
    for (const auto& [folder, count] : folders)
        rows.push_back(row_of({folder, count}));
    return rows;
}

}  // namespace

const std::vector<NexmarkQuery>& nexmark_views() {
    using Reads = NexmarkQuery::Reads;
    using Parts = std::vector<const char*>;
    const char* const counts_by_price =
        "count(*) AS bids, count(*) FILTER (WHERE price < 10000) AS bids1, "
        "count(*) FILTER (WHERE price >= 10000 AND price < 1000000) AS bids2, "
        "count(*) FILTER (WHERE price >= 1000000) AS bids3, count(DISTINCT bidder) AS bidders, "
        "count(DISTINCT bidder) FILTER (WHERE price < 10000) AS bidders1, "
        "count(DISTINCT bidder) FILTER (WHERE price >= 10000 AND price < 1000000) AS bidders2, "
        "count(DISTINCT bidder) FILTER (WHERE price >= 1000000) AS bidders3, count(DISTINCT auction) AS auctions, "
        "count(DISTINCT auction) FILTER (WHERE price < 10000) AS auctions1, "
        "count(DISTINCT auction) FILTER (WHERE price >= 10000 AND price < 1000000) AS auctions2, "
        "count(DISTINCT auction) FILTER (WHERE price >= 1000000) AS auctions3 ";
    static const std::vector<NexmarkQuery> views{
        {"q3", "who sells in one category, in three states", "",
         "SELECT p.name, p.city, p.state, a.id FROM offers a JOIN sellers p ON p.id = a.seller", local_offers,
         Reads::persons_and_auctions, "SELECT * FROM result",
         Parts{"CREATE TABLE offers AS SELECT id, seller FROM auction WHERE category = 10 PRIMARY KEY (id) DELETE WHEN "
               "false",
               "CREATE TABLE sellers AS SELECT id, name, city, state FROM person WHERE state IN ('OR', 'ID', 'CA') "
               "PRIMARY KEY (id) DELETE WHEN false"}},
        {"q4", "the average winning price of each category", "an auction is open for at most a minute, which all are",
         "SELECT category, avg(won) AS average FROM (SELECT id, category, max(price) AS won FROM valid "
         "GROUP BY id, category) GROUP BY category",
         prices_of_categories, Reads::bids_and_auctions, "SELECT * FROM result",
         Parts{"CREATE STREAM valid AS SELECT a.id, a.category, b.price FROM bid b JOIN auction a ON a.id = b.auction "
               "AND b.date_time BETWEEN a.date_time AND a.date_time + 1m AND b.date_time <= a.expires LATENESS 1h"}},
        {"q5", "the auctions with the most bids in 10 s, every 2 s", "",
         "SELECT c.window_start, c.auction, c.bids FROM counts c JOIN (SELECT window_start, max(bids) AS most "
         "FROM counts GROUP BY window_start) m ON m.window_start = c.window_start WHERE c.bids >= m.most",
         hot_items, Reads::bids, "SELECT * FROM result",
         Parts{"CREATE MATERIALIZED VIEW counts AS SELECT window_start, auction, count(*) AS bids "
               "FROM HOP(bid, 10s, 2s) GROUP BY window_start, auction LATENESS 1h"}},
        {"q7", "the highest price in 10 s", "the price alone, without the bids that reach it",
         "SELECT window_start, max(price) AS price FROM TUMBLE(bid, 10s) GROUP BY window_start", highest_bids},
        {"q8", "persons who opened an auction in their first 10 s window",
         "a row for each auction, and a query makes them distinct",
         "SELECT p.id, p.name, p.date_time FROM person p JOIN auction a ON a.seller = p.id "
         "AND a.date_time BETWEEN p.date_time - 10s AND p.date_time + 10s "
         "AND bucket(a.date_time, '10s') = bucket(p.date_time, '10s')",
         new_sellers, Reads::persons_and_auctions, "SELECT DISTINCT id, name, bucket(date_time, '10s') FROM result"},
        {"q9", "the winning bid of each auction", "an auction is open for at most a minute, which all are",
         "SELECT * FROM (SELECT *, row_number() OVER (PARTITION BY id ORDER BY price DESC, bid_time) AS place "
         "FROM valid) WHERE place <= 1",
         winning_bids, Reads::bids_and_auctions, "SELECT id, item_name, price, bid_time FROM result",
         Parts{"CREATE STREAM valid AS SELECT a.*, b.bidder, b.price, b.date_time AS bid_time, b.extra AS bid_extra "
               "FROM bid b JOIN auction a ON a.id = b.auction AND b.date_time BETWEEN a.date_time AND a.date_time + 1m "
               "AND b.date_time <= a.expires LATENESS 1h"}},
        {"q11", "bids in each session of a bidder", "",
         "SELECT bidder, count(*) AS bids, window_start, window_end FROM SESSION(bid, 10s) GROUP BY bidder, "
         "window_start",
         sessions_of_bidders},
        {"q12", "bids of each bidder in 10 s", "event time in place of processing time",
         "SELECT window_start, bidder, count(*) AS bids FROM TUMBLE(bid, 10s) GROUP BY window_start, bidder",
         bids_of_bidders},
        {"q13", "bids with a value from a table", "",
         "SELECT b.auction, b.bidder, b.price, b.date_time, s.label FROM bid b "
         "JOIN side_input s ON s.id = b.auction % 10000",
         labelled_bids, Reads::bids_and_table, "SELECT label, count(*), sum(price) FROM result GROUP BY 1"},
        {"q15", "bids, bidders and auctions of a day, by price", "",
         concat("SELECT window_start, ", counts_by_price, "FROM TUMBLE(bid, 1d) GROUP BY window_start"),
         statistics_of_days},
        {"q16", "the same of each channel", "the last time whole, not its minute",
         concat("SELECT window_start, channel, max(date_time) AS last_time, ", counts_by_price,
                "FROM TUMBLE(bid, 1d) GROUP BY window_start, channel"),
         statistics_of_channels},
        {"q17", "prices of each auction of a day", "",
         "SELECT window_start, auction, count(*) AS bids, count(*) FILTER (WHERE price < 10000) AS bids1, "
         "count(*) FILTER (WHERE price >= 10000 AND price < 1000000) AS bids2, "
         "count(*) FILTER (WHERE price >= 1000000) AS bids3, min(price) AS lowest, max(price) AS highest, "
         "avg(price) AS average, sum(price) AS total FROM TUMBLE(bid, 1d) GROUP BY window_start, auction",
         statistics_of_auctions},
        {"q18", "the last bid of each bidder on each auction", "of a day; last(x) of each column, not ROW_NUMBER()",
         "SELECT window_start, bidder, auction, last(price) AS price, last(channel) AS channel, "
         "max(date_time) AS last_time FROM TUMBLE(bid, 1d) GROUP BY window_start, bidder, auction",
         last_bids},
        {"q19", "the ten highest bids of each auction", "",
         "SELECT * FROM (SELECT *, row_number() OVER (PARTITION BY auction ORDER BY price DESC) AS place FROM bid) "
         "WHERE place <= 10",
         ten_highest_bids, Reads::bids, "SELECT auction, count(*), sum(price) FROM result GROUP BY 1", Parts{}},
        {"q20", "bids with their auctions, of one category", "the two are at most a minute apart, which all are",
         "SELECT b.auction, b.bidder, b.price, b.channel, b.url, b.date_time, b.extra, a.item_name, a.description, "
         "a.initial_bid, a.reserve, a.date_time AS opened, a.expires, a.seller, a.category, a.extra AS auction_extra "
         "FROM bid b JOIN auction a ON a.id = b.auction "
         "AND a.date_time BETWEEN b.date_time - 1m AND b.date_time + 1m WHERE a.category = 10",
         bids_with_auctions, Reads::bids_and_auctions,
         "SELECT auction, item_name, seller, count(*), sum(price) FROM result GROUP BY 1, 2, 3"},
    };
    return views;
}

const std::vector<NexmarkQuery>& nexmark_scans() {
    static const std::vector<NexmarkQuery> scans{
        {"q1", "prices in euro", "their sum, so that one row is answered",
         "SELECT count(*), sum(CAST(0.908 * price AS INTEGER)) FROM bid", prices_in_euro},
        {"q2", "bids on some auctions", "", "SELECT auction, price FROM bid WHERE auction % 123 = 0", some_auctions},
        {"q14", "bids between two prices, letters of a text", "summed; length() less length(replace()) counts letters",
         "SELECT count(*), sum(length(extra) - length(replace(extra, 'c', ''))) FROM bid "
         "WHERE 0.908 * price > 1000000 AND 0.908 * price < 50000000",
         middle_prices},
        {"q21", "the channel's id, out of its URL", "summed; instr() and substr() in place of a regular expression",
         "SELECT count(id), sum(id) FROM (SELECT CASE lower(channel) WHEN 'apple' THEN 0 WHEN 'google' THEN 1 "
         "WHEN 'facebook' THEN 2 WHEN 'baidu' THEN 3 ELSE CASE WHEN instr(url, 'channel_id=') > 0 "
         "THEN CAST(substr(url, instr(url, 'channel_id=') + 11) AS INTEGER) END END AS id FROM bid)",
         channel_ids},
        {"q22", "the first folder of the URL", "counted by its first letter; substr() in place of SPLIT_INDEX",
         "SELECT substr(url, 25, 1), count(*) FROM bid GROUP BY 1", folders_of_urls},
    };
    return scans;
}

NexmarkRows nexmark_rows(const RowSet& answer) {
    NexmarkRows rows;
    rows.reserve(answer.rows.size());
    for (const std::vector<Cell>& cells : answer.rows) {
        std::string& row = rows.emplace_back();
        for (const Cell& cell : cells) {
            const bool is_real = cell.kind == Cell::Kind::number && cell.text.find_first_of(".eE") != std::string::npos;
            row += row_of({is_real ? real_text(std::strtod(cell.text.c_str(), nullptr)) : cell.text});
        }
    }
    std::ranges::sort(rows);
    return rows;
}

}  // namespace weir::cli
