SELECT customer_id, count(*) AS orders, sum(amount) AS total FROM {{ ref('history') }} GROUP BY customer_id
