-- Flink also merges sessions that only touch, so its gap is one millisecond shorter.
SELECT bidder, COUNT(*) AS n, window_start, window_end + INTERVAL '0.001' SECOND AS window_end
FROM TABLE(SESSION(TABLE bids PARTITION BY bidder, DESCRIPTOR(ts), INTERVAL '9.999' SECOND))
GROUP BY bidder, window_start, window_end
