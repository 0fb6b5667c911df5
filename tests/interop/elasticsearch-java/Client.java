import co.elastic.clients.elasticsearch.ElasticsearchClient;
import co.elastic.clients.json.jackson.JacksonJsonpMapper;
import co.elastic.clients.transport.rest_client.RestClientTransport;
import java.net.URI;
import java.net.http.*;
import java.util.Map;
import org.apache.http.HttpHost;
import org.elasticsearch.client.RestClient;

/** The client reads each answer into a class, and throws if a required member is missing. */
public class Client {
    static void check(boolean holds, Object what) {
        if (!holds) throw new AssertionError(what);
    }

    public static void main(String[] words) throws Exception {
        try (var rest = RestClient.builder(HttpHost.create(words[0])).setPathPrefix("/es").build()) {
            var client = new ElasticsearchClient(new RestClientTransport(rest, new JacksonJsonpMapper()));
            check(client.ping().value() && client.info().version().number() != null, "info");
            var one = client.index(request -> request.index("from-java").document(Map.of("n", 1)));
            check(one.index().equals("from-java"), one);
            client.create(request -> request.index("from-java").id("two").document(Map.of("n", 2)));
            var bulk = client.bulk(request -> request
                .operations(o -> o.index(i -> i.index("from-java").document(Map.of("n", 3))))
                .operations(o -> o.create(c -> c.index("from-java").id("four").document(Map.of("n", 4))))
                .operations(o -> o.delete(d -> d.index("from-java").id("two"))));
            check(bulk.items().get(1).error() == null && bulk.items().get(2).error() != null, bulk);
        }
        var count = HttpRequest.newBuilder(URI.create(words[0] + "/v1/sql"))
            .POST(HttpRequest.BodyPublishers.ofString("SELECT count(*) FROM \"from-java\"")).build();
        String answer = HttpClient.newHttpClient().send(count, HttpResponse.BodyHandlers.ofString()).body();
        check(answer.replaceAll("\\s", "").contains("[[4]]"), answer);
        System.out.println("each document was stored once");
    }
}
