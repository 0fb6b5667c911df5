room(adapters LEVEL 6
  SOURCES target.cc column_names.cc database_rows.cc known_columns.cc meaning.cc values.cc record_lines.cc postgres_reader.cc postgres_rows.cc postgres_tables.cc postgres_values.cc topic_reader.cc detail/kafka_client.cc detail/postgres_client.cc detail/postgres_probe.cc
          clickhouse/client.cc clickhouse/expressions.cc clickhouse/retries.cc clickhouse/table.cc clickhouse/types.cc
          sinks/clickhouse.cc
          sinks/postgres.cc sinks/redis.cc sinks/mongo.cc sinks/kafka.cc sinks/webhook.cc sinks/files.cc sinks/iceberg.cc sinks/iceberg_ranges.cc
          files/folder.cc files/s3.cc files/s3_xml.cc files/s3_keys.cc files/aws_settings.cc files/data_file.cc files/avro_file.cc files/manifests.cc files/table_files.cc
          files/table_metadata.cc files/iceberg_table.cc files/rest_client.cc files/catalog_table.cc files/expired_files.cc files/field_values.cc files/partitions.cc
          mysql_events.cc mysql_gtids.cc mysql_reader.cc mysql_statements.cc mysql_tables.cc mysql_values.cc detail/mysql_client.cc
          kafka_cluster.cc mqtt_reader.cc parquet_records.cc partition_folders.cc range_names.cc
  DECODERS database_rows.cc postgres_rows.cc clickhouse/types.cc files/avro_file.cc files/manifests.cc
           mysql_events.cc mysql_gtids.cc mysql_statements.cc mysql_values.cc
  USES base record schemas parquet os tls store connection
  LIBS json hiredis expat clients)
# libmosquitto must find the function that mqtt_reader.cc replaces, also if it is opened at run time.
target_link_options(weir_adapters INTERFACE LINKER:--export-dynamic-symbol=mosquitto_validate_utf8)
