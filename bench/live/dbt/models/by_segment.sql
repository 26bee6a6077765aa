SELECT region, sum(total) AS total, sum(spent) AS spent
FROM {{ ref('spending') }} JOIN {{ ref('segments') }} ON id = customer_id
GROUP BY region
