// Lines of nginx's and Apache's access logs in the format `combined`, or `common`, as events:
//
//   203.0.113.8 - anna [05/Mar/2026:08:15:01 +0100] "POST /cart HTTP/2.0" 302 0 "-" "curl/7.88.1"
//   {"timestamp":"05/Mar/2026:08:15:01 +0100","ip":"203.0.113.8","user":"anna","method":"POST","path":"/cart",
//    "protocol":"HTTP/2.0","status":302,"bytes":0,"agent":"curl/7.88.1"}
//
// What is "-" in the log is absent. A virtual host in front is `host`, a request that is none `request`, and what
// formats of one's own add at the end `rest`.
#pragma once

#include <optional>
#include <string>
#include <string_view>
#include <vector>

namespace weir::cli {

// nullopt: no such line.
std::optional<std::string> access_log_event(std::string_view line);

// Reads the W3C logs of CloudFront and IIS, whose line "#Fields: date time c-ip ..." names the fields of later lines.
// Fields that `combined` also has get the same members. The others keep their names.
class W3cLog {
  public:
    static bool begins(std::string_view text) {
        return text.starts_with("#Version: ") || text.starts_with("#Software: ");
    }
    bool take_directive(std::string_view line);  // false: the line is no directive
    bool has_fields() const { return !fields_.empty(); }
    std::optional<std::string> event(std::string_view line) const;  // nullopt: it has another number of fields

  private:
    std::vector<std::string> fields_;
};

}  // namespace weir::cli
