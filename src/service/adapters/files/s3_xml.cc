#include "adapters/files/s3_xml.h"

#include "base/check.h"

#include <algorithm>
#include <climits>
#include <expat.h>
#include <memory>
#include <utility>

namespace weir::adapters {
namespace {

struct XmlCollector {
    std::string_view item_name;
    XmlResponse response = {};
    XmlFields item = {};
    bool is_in_item = false;
    std::string text = {};  // since the last tag

    static void on_start(void* self, const char* name, const char** /*attributes*/) {
        auto& in = *static_cast<XmlCollector*>(self);
        in.is_in_item = in.is_in_item || name == in.item_name;
        in.text.clear();
    }

    static void on_text(void* self, const char* bytes, int size) {
        static_cast<XmlCollector*>(self)->text.append(bytes, static_cast<std::size_t>(size));
    }

    static void on_end(void* self, const char* name) {
        auto& in = *static_cast<XmlCollector*>(self);
        if (name == in.item_name) {
            in.response.items.push_back(std::exchange(in.item, {}));
            in.is_in_item = false;
        } else {
            (in.is_in_item ? in.item : in.response.fields).texts.try_emplace(name, std::exchange(in.text, {}));
        }
    }
};

}  // namespace

std::string XmlFields::operator[](std::string_view name) const {
    const auto found = texts.find(name);
    return found == texts.end() ? "" : found->second;
}

// The response is read as the content of an element of our own. So it cannot declare entities, and white space may
// precede it, which S3 sends to keep a connection open.
XmlResponse read_xml_response(std::string_view text, std::string_view item_name) {
    CHECK(text.size() <= INT_MAX);
    text.remove_prefix(std::min(text.find('<'), text.size()));
    if (const std::size_t end = text.starts_with("<?xml") ? text.find("?>") : text.npos; end != text.npos)
        text.remove_prefix(end + 2);
    const std::unique_ptr<XML_ParserStruct, void (*)(XML_Parser)> parser(XML_ParserCreate("UTF-8"), XML_ParserFree);
    CHECK(parser != nullptr);  // there is no memory
    XmlCollector collector{item_name};
    XML_SetUserData(parser.get(), &collector);
    XML_SetElementHandler(parser.get(), XmlCollector::on_start, XmlCollector::on_end);
    XML_SetCharacterDataHandler(parser.get(), XmlCollector::on_text);
    const auto parses = [&parser](std::string_view piece, bool is_last) {
        return XML_Parse(parser.get(), piece.data(), static_cast<int>(piece.size()), is_last ? 1 : 0) == XML_STATUS_OK;
    };
    collector.response.is_well_formed = parses("<_>", false) && parses(text, false) && parses("</_>", true);
    return std::move(collector.response);
}

}  // namespace weir::adapters
