// A session's run-time parameters, which SET changes and SHOW reads. Names ignore case.
//
// A value that would change what the client receives is either obeyed or refused. Others, such as search_path and
// work_mem, are only remembered.
#pragma once

#include "base/warning.h"
#include "postgres/problem.h"
#include "postgres/values.h"

#include <cstddef>
#include <cstdint>
#include <map>
#include <optional>
#include <string>
#include <string_view>
#include <utility>
#include <vector>

namespace weir::postgres {

// Programs can keep their own values under any name with a dot. Returns a warning if the name begins with "weir." and
// is no setting of ours, because its sender probably expects an effect.
Warnings unknown_setting_warnings(std::string_view name);

// It limits the session's queries to the rows of one customer. It is empty only while it is not set.
inline constexpr std::string_view customer_variable = "weir.customer";

class Variables {
  public:
    using Pair = std::pair<std::string, std::string>;  // the name as PostgreSQL writes it, and the value

    explicit Variables(const std::string& user) : initial_{{"session_authorization", user}} {}

    // No value: the one that the session began with. A local value lasts until end_transaction().
    Checked<> set(std::string_view name, const std::optional<std::string>& value, bool is_local);
    void keep_as_initial() { initial_.merge(session_); }
    void begin_strict() { initial_.emplace("weir.strict", "on"); }    // unless the client has said otherwise
    void begin_careful() { initial_.emplace("weir.careful", "on"); }  // the same
    void reset_all() { session_.clear(); }
    void end_transaction() { local_.clear(); }

    Checked<Pair> show(std::string_view name) const;
    std::string value(std::string_view name) const;  // of a known one
    bool is_on(std::string_view name) const { return value(name) == "on"; }
    std::vector<Pair> all() const;
    std::vector<Pair> reported() const;  // those whose changes the client is told of
    TimeZone zone() const;
    TextStyle text_style() const;
    std::int64_t timeout_ms() const;  // 0: none is set
    std::size_t bytes() const;
    // Changes with every value that is set, except that all customers count as one.
    std::string key_of_plans() const;

  private:
    using Values = std::map<std::string, std::string, std::less<>>;  // by the name in lower case
    const std::string* find(std::string_view key) const;

    Values initial_, session_, local_;
};

}  // namespace weir::postgres
