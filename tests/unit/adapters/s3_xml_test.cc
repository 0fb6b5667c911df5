#include "adapters/files/s3_xml.h"

#include <catch2/catch_test_macros.hpp>

namespace weir::adapters {
namespace {

TEST_CASE("a listing's items are read whatever XML spells them") {
    const XmlResponse page = read_xml_response(
        "\n <?xml version='1.0' encoding='UTF-8' standalone='yes'?>\n<List xmlns='http://s3'><!-- <Key>no</Key> -->"
        "<Contents id='1'><Key> a&amp;&#233;&#x9;</Key><Owner><ID>7</ID></Owner></Contents>"
        "<Contents><Key><![CDATA[<Size>]]></Key><Size>2</Size></Contents><IsTruncated >true</IsTruncated></List>",
        "Contents");
    CHECK(page.is_well_formed);
    REQUIRE(page.items.size() == 2);
    CHECK(page.items[0]["Key"] == " a&é\t");
    CHECK(page.items[0]["Size"].empty());
    CHECK(page.items[1]["Key"] == "<Size>");
    CHECK(page.items[1]["Size"] == "2");
    CHECK(page.fields["IsTruncated"] == "true");
    CHECK(page.fields["Key"].empty());
}

TEST_CASE("a response that is cut off is not well-formed, and has its first fields") {
    const XmlResponse error = read_xml_response("<Error><Code>SignatureDoesNotMatch</Code><StringToSign>AWS4");
    CHECK_FALSE(error.is_well_formed);
    CHECK(error.fields["Code"] == "SignatureDoesNotMatch");
    CHECK(error.fields["StringToSign"].empty());
}

TEST_CASE("a response cannot declare entities") {
    const XmlResponse error = read_xml_response("<!DOCTYPE e [<!ENTITY a 'b'>]><Code>&a;</Code>");
    CHECK_FALSE(error.is_well_formed);
    CHECK(error.fields["Code"].empty());
}

}  // namespace
}  // namespace weir::adapters
