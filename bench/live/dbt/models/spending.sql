SELECT customer_id, sum(amount) AS total FROM {{ ref('paid') }} GROUP BY customer_id
