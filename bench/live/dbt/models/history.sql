{{ config(materialized='incremental', unique_key='id') }}

SELECT id, customer_id, amount FROM public.orders
{% if is_incremental() %} WHERE id > (SELECT max(id) - 100 FROM {{ this }}) {% endif %}
