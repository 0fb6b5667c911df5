// The XML responses of S3 and STS, read with Expat. Pure functions.
#pragma once

#include <functional>
#include <map>
#include <string>
#include <string_view>
#include <vector>

namespace weir::adapters {

// The texts of elements by their names, at any depth. Of several with one name, it has the first.
struct XmlFields {
    std::map<std::string, std::string, std::less<>> texts;

    std::string operator[](std::string_view name) const;  // "": there is no such element
};

struct XmlResponse {
    XmlFields fields;              // outside of the items
    std::vector<XmlFields> items;  // one for each element with the items' name
    bool is_well_formed = false;   // false: the others have only what came before the fault
};
XmlResponse read_xml_response(std::string_view text, std::string_view item_name = {});

}  // namespace weir::adapters
