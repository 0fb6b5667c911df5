// These tests only compute addresses. They must never make a store or look for keys, which would ask those addresses.
#include "adapters/files/aws_settings.h"

#include "support/ok.h"

#include <catch2/catch_test_macros.hpp>

#include <map>
#include <string>

namespace weir::adapters {
namespace {

AwsSettings aws_with(std::map<std::string, std::string> variables, bool uses_environment = true,
                     const char* url = "s3://bucket") {
    connection::Connection bucket = test::ok(connection::make_connection("c", url));
    bucket.uses_environment = uses_environment;
    variables.insert({{"AWS_CONFIG_FILE", "/dev/null"}, {"AWS_SHARED_CREDENTIALS_FILE", "/dev/null"}});
    return AwsSettings(bucket, [variables](const char* name) mutable { return variables[name]; });
}

TEST_CASE("without use_environment, AWS's newer variables move no connection") {
    const std::map<std::string, std::string> variables{{"AWS_DEFAULT_REGION", "eu-west-3"},
                                                       {"AWS_ENDPOINT_URL", "https://s3.example/"},
                                                       {"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "/keys"}};
    const AwsSettings old = aws_with(variables, false), anew = aws_with(variables);
    CHECK(old.region() + old.s3_endpoint() + old.sts_endpoint() == "us-east-1");
    CHECK_FALSE(test::ok(old.container_service()));
    CHECK_FALSE(old.instance_service());
    CHECK(anew.region() + anew.s3_endpoint() == "eu-west-3https://s3.example");
    const AwsSettings said = aws_with(variables, true, "s3://bucket?region=here&endpoint=http://a.example");
    CHECK(said.region() + said.s3_endpoint() == "herehttp://a.example");
}

TEST_CASE("the metadata services have AWS's addresses, and a container's token stays on its machine") {
    CHECK(aws_with({}).instance_service() == "http://169.254.169.254");
    CHECK(aws_with({{"AWS_EC2_METADATA_SERVICE_ENDPOINT_MODE", "ipv6"}}).instance_service() ==
          "http://[fd00:ec2::254]");
    CHECK_FALSE(aws_with({{"AWS_EC2_METADATA_DISABLED", "TRUE"}}).instance_service());
    const auto relative = [](const char* path) {
        return aws_with({{"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", path}}).container_service();
    };
    CHECK(test::ok(relative("/v2/a")) == AwsAddress{"http://169.254.170.2", "/v2/a"});
    CHECK_FALSE(relative(".a.example/"));
    const auto takes = [](const char* url) {
        return aws_with({{"AWS_CONTAINER_CREDENTIALS_FULL_URI", url}}).container_service().has_value();
    };
    for (const char* url : {"http://169.254.170.23/v1", "http://[fd00:ec2::23]/v1", "http://localhost:1", "https://a/"})
        CHECK(takes(url));
    for (const char* url : {"http://a.example/", "http://127.0.0.1@a.example/", "http://169.254.170.2.example", "a"})
        CHECK_FALSE(takes(url));
}

TEST_CASE("a section of AWS's files is read without its comments and groups") {
    constexpr const char* text =
        "[default]\nregion = a\n[ profile x ] # mine\r\n; no = 1\nRegion=b\ns3 =\n  endpoint_url = c\nkey = d=\n";
    AwsProfile profile;
    CHECK(read_aws_section(text, "profile x", profile));
    CHECK_FALSE(read_aws_section(text, "x", profile));
    CHECK(profile == AwsProfile{{"region", "b"}, {"key", "d="}});
}

}  // namespace
}  // namespace weir::adapters
