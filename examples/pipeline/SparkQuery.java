// Runs a query on an Iceberg table, which it calls `history`, and prints the rows as CSV. Arguments: FOLDER QUERY
import org.apache.spark.sql.SparkSession;

public class SparkQuery {
    public static void main(String[] arguments) {
        var spark = SparkSession.builder().master("local[1]")
            .config("spark.ui.enabled", false)
            .config("spark.sql.shuffle.partitions", 1)
            .config("spark.sql.catalog.default_iceberg", "org.apache.iceberg.spark.SparkCatalog")
            .config("spark.sql.catalog.default_iceberg.type", "hadoop")
            .config("spark.sql.catalog.default_iceberg.warehouse", "warehouse")
            .getOrCreate();
        spark.read().format("iceberg").load(arguments[0]).createOrReplaceTempView("history");
        spark.sql(arguments[1]).collectAsList().forEach(row -> System.out.println(row.mkString(",")));
        spark.stop();
    }
}
