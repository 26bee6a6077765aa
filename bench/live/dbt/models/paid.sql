SELECT id, customer_id, amount FROM public.orders WHERE amount > {{ var('least', 0) }}
