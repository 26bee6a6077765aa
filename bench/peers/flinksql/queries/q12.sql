-- Like the pipeline, this emits updates. A processing-time window would not fire at the end of the input.
SELECT bidder, COUNT(*) AS n, TO_TIMESTAMP_LTZ(slot * 10, 0) AS window_start
FROM (SELECT bidder, UNIX_TIMESTAMP() / 10 AS slot FROM bids)
GROUP BY bidder, slot
