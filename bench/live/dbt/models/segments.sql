{{ config(materialized='table') }}

SELECT id, upper(region) AS region, spent FROM public.customers
