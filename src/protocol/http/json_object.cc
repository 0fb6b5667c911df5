#include "http/detail/json_object.h"

#include "http/detail/problem.h"
#include "record/json.h"

#include <set>
#include <string>
#include <utility>
#include <vector>

namespace weir::http {
namespace {

constexpr std::size_t fault_bytes_max = 300;  // the parser repeats what it read last, however long it is

// The library's own way to a value, which would take the last of two members and keep its reasons to itself.
class ObjectReader : public nlohmann::detail::json_sax_dom_parser<Json> {
  public:
    explicit ObjectReader(Json& out) : json_sax_dom_parser(out, false) {}

    bool start_object(std::size_t size) {
        names_.emplace_back();
        return json_sax_dom_parser::start_object(size);
    }
    bool key(std::string& name) {
        if (names_.back().insert(name).second) return json_sax_dom_parser::key(name);
        fault = "member " + name.substr(0, 100) + " is there twice";
        return false;
    }
    bool end_object() {
        names_.pop_back();
        return json_sax_dom_parser::end_object();
    }
    bool parse_error(std::size_t, const std::string&, const Json::exception& error) {
        const std::string_view said = error.what();  // "[json.exception.out_of_range.406] number overflow ..."
        fault = concat("the JSON cannot be read: ", said.substr(said.find("] ") + 2, fault_bytes_max));
        return false;
    }

    std::string fault;

  private:
    std::vector<std::set<std::string>> names_;  // of the objects that are open
};

}  // namespace

Result<Json> read_json_object(std::string_view text, std::string_view wanted) {
    // The library reads no further than to a zero byte, whatever comes behind it.
    if (text.find('\0') != std::string_view::npos) return bad_input("JSON holds no zero byte");
    if (!record::is_shallow_json(text)) return bad_input("the JSON is nested deeper than 64");
    Json out;
    ObjectReader reader(out);
    (void)Json::sax_parse(text, &reader);
    if (!out.is_object()) return bad_input(std::string(wanted));
    if (!reader.fault.empty()) return bad_input(std::move(reader.fault));
    return out;
}

}  // namespace weir::http
