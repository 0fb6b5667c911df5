// Time zones: how far the clocks of a place are ahead of UTC, and since when. The tables are part of the program
// (zones/make.py writes them), so that a stream reads its events alike on every machine and with every later version.
#pragma once

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::record {

class Zone {
  public:
    // Null: this table has no such zone. The letter case of `name` does not matter.
    static std::shared_ptr<const Zone> find(std::string_view table, std::string_view name);
    static std::string_view newest_table();  // "2026f"
    static bool has_table(std::string_view table);
    static std::vector<std::string_view> tables_between(std::string_view first, std::string_view last);
    // The oldest table that has abbreviations.
    static constexpr std::string_view table_of_abbreviations = "2026f";

    const std::string& name() const { return name_; }  // as the table writes it
    // What the clocks there showed, as if it were UTC, to epoch milliseconds. Of an hour that occurs twice the first
    // one is meant; in an hour that was left out the clocks are taken to be not yet changed.
    std::int64_t to_utc(std::int64_t local_ms) const;
    // When the clocks first showed this time or a later one. For a time that was left out, that is when they jumped.
    std::int64_t first_reaches(std::int64_t local_ms) const;
    // How far ahead of UTC a clock there is that shows `local_ms` and an abbreviation such as CEST. nullopt: the zone
    // never had it.
    std::optional<std::int64_t> offset_ms_of(std::string_view abbreviation, std::int64_t local_ms) const;
    std::int64_t grain_ms(std::int64_t since_ms) const;  // see zone_grain_ms()

  private:
    struct Span {
        std::int64_t begin_s = 0;      // UTC
        std::int64_t local_end_s = 0;  // what its clocks show at its end
        std::int64_t offset_s = 0;
    };
    struct Abbreviation {
        std::string_view text;  // into the table
        std::int64_t offset_s = 0;
    };
    void read(std::string_view line);
    void change(std::int64_t at_s, std::int64_t offset_s);
    void follow_rule(const std::vector<std::int64_t>& rule);

    std::string name_;
    std::vector<Abbreviation> abbreviations_;  // the latest first
    int last_years_begin_ = 0;                 // of the years whose rules hold for all later ones
    std::vector<Span> spans_;                  // the last one has no end
};

}  // namespace weir::record
