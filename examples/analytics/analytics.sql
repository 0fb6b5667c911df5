-- Web analytics for many customers. Each customer is one site, named by the host in its URLs.
CREATE STREAM visits (
  id TEXT NOT NULL,
  url TEXT NOT NULL,
  site TEXT FROM '$.url' MATCH '^https?://([^/:?#]{1,100})',
  ts TIMESTAMP,
  agent TEXT FROM '$._request.user_agent',
  -- The time comes from the visitor's clock, which must not close the windows of other visitors.
  EVENT TIME ts DELAY 1m,
  DEDUP KEY (site, id) WITHIN 1h)
RETAIN 30d MAX 1GB PER CUSTOMER (site);

-- Anybody can send new URLs, and the stream's MAX removes no rows of a view. So this one cuts them, and has a KEEP.
-- With PER CUSTOMER, the statement fails if the view could mix the visits of several sites.
CREATE MATERIALIZED VIEW page_views PER CUSTOMER (site) AS
SELECT window_start, site, left(url_path(url), 200) AS page,
  user_agent_device(agent) AS device, count(*) AS views
FROM TUMBLE(visits, 1m)
WHERE user_agent_device(agent) <> 'bot'
GROUP BY 1, 2, 3, 4
KEEP 30d;

-- A token names a site, and its queries read only the rows of that site. So they need no filter.
CREATE QUERY top_pages (:count INTEGER DEFAULT 10) MAX AGE 1s
  DESCRIPTION 'The most visited pages of a site' AS
SELECT page, sum(views) AS views FROM page_views GROUP BY page ORDER BY 2 DESC, 1 LIMIT :count;

CREATE DASHBOARD site_visits AS '{
  "title": "Visits",
  "columns": 2,
  "variables": [
    {"name": "device", "sql": "SELECT DISTINCT device FROM page_views ORDER BY 1"}
  ],
  "tiles": [
    {"title": "Views per minute", "display": {"chart": "columns", "refresh": "2s"},
     "sql": "SELECT window_start, sum(views) AS views FROM page_views WHERE window_start BETWEEN :from AND :to AND (:device IS NULL OR device = :device) GROUP BY 1 ORDER BY 1"},
    {"title": "Views by page", "display": {"chart": "bars", "refresh": "2s"},
     "sql": "SELECT page, sum(views) AS views FROM page_views WHERE window_start BETWEEN :from AND :to AND (:device IS NULL OR device = :device) GROUP BY 1 ORDER BY 2 DESC"}
  ]
}';
