// Runs a query on the tables of an Iceberg catalog, which it calls `weir`, and prints CSV. Arguments: URL QUERY
import org.apache.spark.sql.SparkSession;

public class SparkQuery {
    public static void main(String[] arguments) {
        var spark = SparkSession.builder().master("local[1]")
            .config("spark.ui.enabled", false)
            .config("spark.sql.shuffle.partitions", 1)
            .config("spark.sql.catalog.weir", "org.apache.iceberg.spark.SparkCatalog")
            .config("spark.sql.catalog.weir.type", "rest")
            .config("spark.sql.catalog.weir.uri", arguments[0])
            .getOrCreate();
        spark.sql(arguments[1]).collectAsList().forEach(row -> System.out.println(row.mkString(",")));
        spark.stop();
    }
}
